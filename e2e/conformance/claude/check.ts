// The compiler accepts the adapters where the frameworks want their own types.
import type { SessionStore } from '@anthropic-ai/claude-agent-sdk';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';

export const store: SessionStore = new FastpacaSessionStore();
