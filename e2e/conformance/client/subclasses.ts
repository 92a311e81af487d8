// Overrides and mocks with the signatures of 0.9.0 compile. Nothing here runs.
import { Context, FastpacaClient } from '@fastpaca/fastpaca';
import type { AgeFilter, AppendResponse, CallOptions, PurgeFilter, PurgePreview, PurgeReceipt } from '@fastpaca/fastpaca';

declare const receipt: PurgeReceipt;

export class AuditedClient extends FastpacaClient {
  checks = 0;

  override purgeContexts(filter: PurgeFilter | AgeFilter, options?: CallOptions): Promise<PurgeReceipt> {
    return super.purgeContexts(filter, options);
  }
}

export class AuditedContext extends Context {
  checks = 0;
}

export const mocks: Pick<FastpacaClient, 'purgeContexts'>[] = [
  { purgeContexts: async () => receipt },
  { purgeContexts: async ({ prefix }, options) => ({ ...receipt, id: `${prefix} ${options?.timeoutMs}` }) },
];

declare const client: FastpacaClient;
declare const filter: PurgeFilter;
declare const dryRun: boolean;

export const preview: Promise<PurgePreview> = client.purgeContexts(filter, { dryRun: true, allIds: true });
export const receipts: Promise<PurgeReceipt>[] = [
  client.purgeContexts(filter, { dryRun: false }),
  client.purgeContexts(filter, { timeoutMs: 1000 }),
  client.purgeContexts.call(client, filter),
];
// @ts-expect-error It may be a preview.
export const unsure: Promise<PurgeReceipt> = client.purgeContexts(filter, { dryRun });

declare const appended: AppendResponse;
export const role: string | undefined = appended.window?.messages[0]?.role;
