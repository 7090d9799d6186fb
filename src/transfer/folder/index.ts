// The entry of the folder, which keeps values on disk across a restart of the whole cluster.

export type { SavedValuesInit } from './context.js'
export { diskStorage } from './disk.js'
export { deleteSavedValues } from './forget.js'
export { SavedValues } from './saved-values.js'
