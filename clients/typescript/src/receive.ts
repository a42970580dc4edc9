import { Batch } from "./batch.js";
import { hasKind, requestError, SpoolraftError } from "./errors.js";
import type { Head } from "./link.js";
import { Lease, Renewer } from "./renewer.js";
import { type Grant, inPlace, leaseRemaining, type Poll, type Requests, type Settle } from "./requests.js";
import { FAILOVER_AFTER, failoverWithin, History, type Pace } from "./retry.js";
import { now } from "./time.js";
import type { Transport } from "./transport.js";

/** The requests under one receive key, for which the server returns the same leases again. */
export class Receive {
  readonly #history = new History();
  /** The key has brought messages, or is spent. */
  isUsed = false;

  constructor(
    private readonly transport: Transport,
    private readonly requests: Requests,
    readonly poll: Poll,
  ) {}

  /** An attempt without a response may lease messages under the key. */
  get inDoubt(): boolean {
    return this.#history.unknown && !this.isUsed;
  }

  /** Polls once. It renews the leases if the response takes a third of their time to arrive. */
  async call(pace: Pace): Promise<Grant> {
    const { transport, requests, poll } = this;
    let renewer: Renewer | undefined;
    const onProgress = (head: Head) => {
      const left = leaseRemaining(head);
      if (renewer || now() - head.began <= left / 3) return;
      renewer = new Renewer(transport, requests, poll);
      this.#keep(renewer, head.began + left).catch(requestError); // Without the list, the leases may expire.
    };
    try {
      const grant = await transport.call({ ...requests.receive(poll), onProgress }, pace, this.#history);
      if (renewer) {
        const kept = new Map([...renewer.leases].map((lease) => [lease.token, lease.deadline]));
        grant.deadlines = grant.items.map((item, i) => Math.max(grant.deadlines[i], kept.get(item.lease) ?? 0));
      }
      return grant;
    } finally {
      if (renewer) renewer.closed = true;
    }
  }

  async #keep(renewer: Renewer, deadline: number): Promise<void> {
    const end = () => (renewer.closed ? 0 : deadline);
    const pace = this.transport.pace({ lastStart: end, end, firstTimeout: failoverWithin(deadline) });
    const { items, deadlines } = await this.transport.call(this.requests.leasesOf(this.poll), pace);
    for (const [i, item] of items.entries()) renewer.leases.add(new Lease(item.lease, deadlines[i]));
    await renewer.run();
  }

  /** Releases whatever an attempt without a response has leased. It returns the error if it cannot. */
  async abandon(within: number): Promise<SpoolraftError | undefined> {
    const { transport, requests, poll } = this;
    if (!this.#history.unknown) return undefined;
    const deadline = now() + within;
    const limits = {
      lastStart: () => deadline,
      end: () => deadline,
      firstTimeout: Math.min(within / 2, FAILOVER_AFTER),
    };
    const grant = await transport.call(requests.leasesOf(poll), transport.pace(limits)).catch(requestError);
    if (grant instanceof SpoolraftError) return hasKind(grant, "receive_key_spent", "rate_limited") ? undefined : grant;
    const releases = grant.items.map(({ lease }) => ({ lease, op: "release" as const }));
    const results = await new Batch<Settle>(transport, (part) => inPlace(requests.settleBatch(part)), limits).run(
      releases,
    );
    return results.find((result) => result instanceof SpoolraftError);
  }
}
