// A driver for unstorage, which Nitro and Nuxt use for their storage and their cached handlers.

import { createGroupcache } from 'groupcache'

/**
 * Takes the options of `createGroupcache`, plus `group`, the name of the group. Nitro adds `driver`, the path of this
 * file.
 */
export default function groupcacheDriver ({ group: name = 'storage', driver: _path, ...options }) {
  const starting = createGroupcache(options)
  const opening = starting.then(async cache => {
    const group = cache.group(name)
    // otherwise a new process would not see the others' values at first
    await cache.ready({ allowAlone: true })
    return group
  })

  return {
    name: 'groupcache',
    options,
    hasItem: async key => await (await opening).get(key) !== undefined,
    getItem: async key => await (await opening).get(key) ?? null,
    // unstorage's ttl is in seconds
    setItem: async (key, value, { ttl } = {}) => {
      await (await opening).set(key, value, ttl === undefined ? {} : { ttl: ttl * 1000 })
    },
    removeItem: async key => { await (await opening).remove(key) },
    getKeys: async prefix => {
      const keys = []
      for await (const key of (await opening).keys({ prefix })) keys.push(key)
      return keys
    },
    clear: async () => { await (await opening).clear() },
    dispose: async () => { await (await starting).stop() }
  }
}
