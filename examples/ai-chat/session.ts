/** Stands in for your login. Anyone can set this cookie, so replace it before you deploy. */
import type { Context } from 'hono';
import { getCookie } from 'hono/cookie';

export const userOf = (c: Context): string => getCookie(c, 'user') || 'demo';
