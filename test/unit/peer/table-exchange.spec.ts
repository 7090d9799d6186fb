import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { expect } from 'chai'
import { TableExchange } from '../../../src/peer/member-news.js'
import { settled } from '../../support/fake-clock.js'
import { rejection } from '../../support/thrown.js'
import type { TableExchangeInit } from '../../../src/peer/member-news.js'
import type { Stream } from '@libp2p/interface'

describe('swaps of tables with one peer', () => {
  it('are one until its stream is open, also when one caller leaves: what a node says later needs a swap of its own', async () => {
    const peer = peerIdFromPrivateKey(await generateKeyPair('Ed25519'))
    const streams: Array<PromiseWithResolvers<Stream>> = []
    const openStream = (): Promise<Stream> => (streams[streams.length] = Promise.withResolvers<Stream>()).promise
    let told = 0
    const records = (): never[] => {
      told++
      return []
    }
    const exchange = new TableExchange({ dialler: { openStream, isConnected: () => true }, beforeTelling: async () => {}, records, network: { peer: () => ({ logViolation: () => {} }) } } as unknown as TableExchangeInit)
    const leaving = new AbortController()
    const left = rejection(exchange.swap(peer, leaving.signal))
    const stayed = rejection(exchange.swap(peer))
    await settled()
    leaving.abort()
    expect([(await left).name, streams.length, told]).to.deep.equal(['AbortError', 1, 0])
    const stream = Object.assign(new EventTarget(), { close: async () => {}, abort: () => {} })
    streams[0]?.resolve(stream as unknown as Stream)
    await settled()
    const later = rejection(exchange.swap(peer))
    await settled()
    expect([streams.length, told]).to.deep.equal([2, 1])
    streams[1]?.reject(new Error('lost'))
    stream.dispatchEvent(new Event('close'))
    expect([(await later).message, (await stayed).message]).to.deep.equal(['lost', 'the peer closed the stream'])
  })

  const failing = (isConnected: boolean): { dialler: object, opened: number[] } => {
    const opened: number[] = []
    return { opened, dialler: { isConnected: () => isConnected, openStream: () => Promise.reject(new Error(`stream ${opened.push(0)}`)) } }
  }

  it('do not wait for each other where a newcomer tells of its place before the first one goes on', async () => {
    const peer = peerIdFromPrivateKey(await generateKeyPair('Ed25519'))
    let isAlone = true
    const beforeTelling = async (): Promise<void> => {
      if (!isAlone) return
      isAlone = false
      await settled()
      await rejection(exchange.swap(peer))
    }
    const exchange: TableExchange = new TableExchange({ dialler: failing(true).dialler, beforeTelling } as unknown as TableExchangeInit)
    expect((await rejection(exchange.swap(peer))).message).to.equal('stream 2')
  })

  it('share no dial: it may go to where the peer is no more', async () => {
    const peer = peerIdFromPrivateKey(await generateKeyPair('Ed25519'))
    const { dialler, opened } = failing(false)
    const exchange = new TableExchange({ dialler, beforeTelling: async () => {} } as unknown as TableExchangeInit)
    await Promise.all([rejection(exchange.swap(peer)), rejection(exchange.swap(peer))])
    expect(opened).to.have.length(2)
  })
})
