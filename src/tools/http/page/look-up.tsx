// The panel that looks up a key, and offers to expire or remove it.

import { useLayoutEffect } from 'preact/hooks'
import { clearGroup, expireKey, expireTag, removeKey, removeTag } from './changes.ts'
import { duration, plural, size, whyMissing } from './format.ts'
import { Card, ChangeButton, Definitions, VERBATIM, oneLine } from './parts.tsx'
import { hasHiddenKeys, lookUp } from './search.ts'
import { state, update, type KeySearch } from './state.ts'
import type { VNode } from 'preact'
import type { KeyInspection, NamedMember } from '../inspection.ts'

/** Members report this many characters of a key, and an ellipsis for the rest. */
const MAX_SHOWN = 200

const labelOf = (key: string): string => key === '' ? '(the empty key)' : key

const lifetimeOf = ({ where, ttl }: NonNullable<KeyInspection['held']>): string =>
  where === 'stale' ? 'stale' : ttl === null ? 'no expiry' : `${duration(ttl)} left`

function focusPanel (): void {
  document.getElementById('look-title')?.focus({ preventScroll: true })
}

/** A key, which opens in the panel if this server serves its group. */
export function KeyButton ({ group, name }: { group: string, name: string }): VNode {
  const label = labelOf(name)
  if (state.snapshot?.served.includes(group) !== true) return oneLine(label)
  const open = (): void => {
    const isTruncated = name.length === MAX_SHOWN + 1 && name.endsWith('…')
    focusPanel()
    // the cut may have split a surrogate pair
    void lookUp(group, isTruncated ? name.replace(/\ufffd?…$/, '') : name, isTruncated)
  }
  return <button class='plain' aria-label={label} onClick={open}>{oneLine(label)}</button>
}

export function LookUp ({ served }: { served: string[] }): VNode {
  const { group = '', typedKey, search } = state
  // the chosen group stays, even if no member has it at the moment
  const groups = [...new Set([...served, group])].filter(name => name !== '').sort()
  // a key's button gives the panel the focus, and the panel grows when the result arrives
  useLayoutEffect(() => {
    if (document.activeElement?.id !== 'look-title') return
    document.getElementById('look-card')?.scrollIntoView({ block: 'nearest' })
  }, [search?.key, search?.found === undefined])
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    void lookUp(group, typedKey, true)
  }
  return (
    <Card name='look' title='Look up a key'>
      <form id='look-form' onSubmit={submit}>
        <label for='look-group'>Group</label>
        <select id='look-group' value={group} onChange={event => { update({ group: event.currentTarget.value }) }}>
          {groups.map(name => <option key={name} value={name}>{name}</option>)}
        </select>
        <label for='look-key'>{hasHiddenKeys(group) ? 'Key or arguments' : 'Key or prefix'}</label>
        <input
          id='look-key' value={typedKey} {...VERBATIM}
          onInput={event => { update({ typedKey: event.currentTarget.value }) }}
        />
        <div class='buttons'>
          <button disabled={group === ''}>Look up</button>
          <ChangeButton label='Remove a tag' change={removeTag(group)} />
          {group !== '' && <ChangeButton id='clear-group' label='Clear the group' change={clearGroup(group)} />}
        </div>
      </form>
      <div id='found'>{search && <SearchResult search={search} />}</div>
    </Card>
  )
}

function SearchResult ({ search: { group, key, found, list, error } }: { search: KeySearch }): VNode {
  if (error !== undefined) return <p role='alert'>{error}</p>
  if (found === undefined) return <p class='quiet'>Looking it up …</p>
  if (key === '' && hasHiddenKeys(group) && found.held === null) {
    return <p class='quiet'>These keys are hidden, so they cannot be listed. Enter a whole key to look it up.</p>
  }
  const others = list?.keys.filter(other => other.key !== found.key) ?? []
  const title = `${list?.hasMore === true ? 'The first ' : ''}${plural(others.length, 'key')} in memory`
  return (
    <>
      {(found.cachedAt.length > 0 || Boolean(found.missing) || others.length === 0) && <KeyDetails found={found} />}
      {others.length > 0 && <h3 aria-live='polite'>{key === '' ? title : `${title} with the prefix “${key}”`}</h3>}
      <ul class='keys'>
        {others.map(({ key, held }) => (
          <li key={key}>
            <KeyButton group={group} name={key} />
            <span class='quiet'>{held && `${size(held.bytes)}, ${lifetimeOf(held)}`}</span>
          </li>
        ))}
      </ul>
    </>
  )
}

function KeyDetails ({ found }: { found: KeyInspection }): VNode {
  const { group, key, owner, successor, cachedAt, unknown, held, missing, value, problem } = found
  const isCached = cachedAt.length > 0
  // the buttons disappear with the value, and one of them may have had the focus
  useLayoutEffect(() => { if (document.activeElement === document.body) focusPanel() }, [isCached])
  const names = (members: NamedMember[]): string => members.map(({ displayName }) => displayName).join(', ')
  const tags = held?.tags.map(tag => (
    <div key={tag}>
      {tag}
      <ChangeButton class='plain' label='Remove all' change={removeTag(group, tag)} />
      <ChangeButton class='plain' label='Expire all' change={expireTag(group, tag)} />
    </div>
  ))
  const preview = value && (value.text === null
    ? `binary, ${value.contentType ?? 'of unknown type'}`
    : <pre tabindex={0}>{value.text}{!value.isWhole && ' …'}</pre>)
  return (
    <>
      <div role='status'>
        <h3>{labelOf(key)} <span class='quiet'>in {group}</span></h3>
        {!isCached && <p class='quiet'>{problem ?? 'No member has it in memory.'}</p>}
      </div>
      <Definitions
        entries={[
          ['owner', owner.displayName],
          ['successor', successor?.displayName],
          ['local copies', names(cachedAt.filter(({ where }) => where === 'hot')) || 'none'],
          ['replica', names(cachedAt.filter(({ where }) => where === 'second'))],
          ['no answer', names(unknown)],
          ['missing', held === null && whyMissing(missing)],
          ['size', held && size(held.bytes)],
          ['age', held && held.where !== 'hot' && duration(held.age)],
          ['lifetime', held && lifetimeOf(held)],
          ['version', held?.version],
          ['built from', held?.builtFrom?.join(', ')],
          ['tags', Boolean(tags?.length) && tags],
          ['value', preview]
        ]}
      />
      {isCached && (
        <div class='buttons'>
          <ChangeButton change={expireKey(group, key)} />
          <ChangeButton change={removeKey(group, key)} />
        </div>
      )}
    </>
  )
}
