module.exports = {
  apps: [{
    name: 'shop',
    script: 'dist/main.js',
    exec_mode: 'cluster',
    instances: 3,
    // PM2 stops an old worker when the new one listens, which it does only after it has joined the others
    listen_timeout: 30_000,
    // PM2's default of 1.6 s is too short for the requests in progress and the hand-over
    kill_timeout: 15_000
  }]
}
