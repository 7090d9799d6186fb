import { rate } from '../rate.js'

export const dynamic = 'force-dynamic'

export default async function Page () {
  return <p>{await rate('EUR')}</p>
}
