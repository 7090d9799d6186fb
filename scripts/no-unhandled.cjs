// Fails the test in which a promise rejects that nobody handles. That ends a user's process, and mocha 12 says nothing of it.

process.on('unhandledRejection', reason => { throw reason })
