// What the token may use, so that the page asks for nothing else.

import { ask } from './api.js';
import { headersOf } from './token.js';

/** The tabs of those who only have grants. A derived token only sends SQL. */
const TABS = { member: ['events', 'usage', 'query'], derived: ['usage', 'query'] };

let known = { token: null, kind: 'all' };

export const tokenNow = () => headersOf().Authorization;

export const isMember = () => known.kind in TABS;
/** Whether it shows no token, and the node gives it only the members. */
export const isStranger = () => known.kind === 'none';
export const isDerived = () => known.token === tokenNow() && known.kind === 'derived';
export const mayOpen = (tab) => TABS[known.kind]?.includes(tab) ?? true;

/**
 * Learns once for each token what it is, from the routes that refuse it. `token` is the one with which the members were asked
 * for. Returns whether the present one is known.
 */
export async function learnAccess(token, isKeptFromNodes) {
  if (token !== tokenNow()) return false;
  if (token === known.token) return true;
  let kind = isKeptFromNodes ? 'derived' : 'all';
  if (!isKeptFromNodes) {
    const error = await ask('/api/v1/log?after=0.0').then(() => null, (error) => error);
    if (error && error.status !== (token ? 403 : 401)) return false;
    if (error) kind = token ? 'member' : 'none';
  }
  known = { token, kind };
  return token === tokenNow();
}
