import { rate } from '../../rate.js'

export async function GET () {
  return Response.json(await rate('EUR'))
}
