// SASL GSSAPI (RFC 4752) with a keytab.
import PQueue from "p-queue";
import { untilAborted } from "../../../../base/async/abort.ts";
import { errorMessage } from "../../../../base/errors.ts";
import { DeliveryError } from "../../batching/destination.ts";
import { loginError } from "../kafka-errors.ts";
import type { KafkaOptions } from "../producer-settings.ts";
import { destroyCache, GssContext, GssError, LIBRARY, loadLibrary } from "./libgssapi.ts";
import { checkKeytab, secretFileError } from "./secrets.ts";

/** The bit for "no security layer". Kafka uses TLS instead. */
const NO_SECURITY_LAYER = 1;
const GSS_S_CREDENTIALS_EXPIRED = 11;
/** Error codes from krb5.h. */
const KRB5 = {
  clientUnknown: -1765328378,
  serverUnknown: -1765328377,
  preauthFailed: -1765328360,
  badIntegrity: -1765328353,
  ticketExpired: -1765328352,
  clockSkew: -1765328347,
  cacheNotFound: -1765328243,
  realmUnknown: -1765328230,
  kdcUnreachable: -1765328228,
  keyNotFound: -1765328203,
  cacheMissing: -1765328189,
  realmUnresolved: -1765328164,
  cacheEmpty: 39756044,
} as const;

/** An unresponsive KDC blocks a call for many seconds. It must not take up the thread pool, which also reads the logs. */
const kdcCalls = new PQueue({ concurrency: 1 });

type Exchange = (message: Buffer) => Promise<Buffer>;

interface Login {
  readonly principal: string;
  readonly keytab: string;
  /** `service@host` */
  readonly service: string;
  readonly cache: string;
}

/** Tickets are cached in memory, and the library replaces them from the keytab. Rejects with DeliveryError. */
export async function kerberos(
  exchange: Exchange,
  { principal = "", keytab = "", serviceName = "kafka" }: KafkaOptions["sasl"],
  { host, signal }: { readonly host: string; readonly signal: AbortSignal },
): Promise<void> {
  try {
    loadLibrary();
  } catch (error) {
    throw loginError(
      `cannot load ${LIBRARY}: install libgssapi-krb5-2 (Debian) or krb5-libs (RHEL): ${errorMessage(error)}`,
    );
  }
  await checkKeytab(keytab).catch((error) => {
    throw secretFileError(`sink.sasl.keytab ${keytab}`, error);
  });
  const cache = `MEMORY:${principal} ${keytab}`;
  const login = { principal, keytab, cache, service: `${serviceName}@${host}` };
  // A native call cannot be cancelled. After an abort it finishes in the background, and then frees its context.
  await untilAborted(authenticate(exchange, login, signal), { signal });
}

async function authenticate(exchange: Exchange, login: Login, signal: AbortSignal): Promise<void> {
  using context = new GssContext();
  try {
    let step = await kdcCalls.add(async () => {
      signal.throwIfAborted();
      await context.acquire(login);
      return await context.step(Buffer.alloc(0));
    });
    while (!step.isComplete) step = await context.step(await exchange(step.token));
    const [layers = 0] = context.unwrap(await exchange(step.token));
    if ((layers & NO_SECURITY_LAYER) === 0) throw loginError("the broker requires a SASL security layer");
    await exchange(context.wrap(Buffer.of(NO_SECURITY_LAYER, 0, 0, 0)));
  } catch (error) {
    // A broker that rejects a ticket may have a new key, so the next attempt starts without tickets.
    if (error instanceof DeliveryError || isExpired(error))
      await kdcCalls.add(() => destroyCache(login.cache));
    if (!(error instanceof GssError)) throw error;
    throw loginError(`Kerberos login as ${login.principal} failed: ${explain(error, login)}`);
  }
}

function isExpired(error: unknown): boolean {
  return (
    error instanceof GssError &&
    (error.routine === GSS_S_CREDENTIALS_EXPIRED || error.minor === KRB5.ticketExpired)
  );
}

function explain(error: GssError, { keytab, service }: Login): string {
  if (isExpired(error)) return "the ticket has expired and could not be renewed";
  switch (error.minor) {
    case KRB5.clientUnknown:
      return "the KDC does not know this principal: check sink.sasl.principal";
    case KRB5.serverUnknown:
      return `the KDC does not know the service principal ${service.replace("@", "/")}: check sink.sasl.serviceName and the broker's host name`;
    case KRB5.preauthFailed:
    case KRB5.badIntegrity:
      return `the key in ${keytab} is not the one that the KDC has: export the keytab again`;
    case KRB5.keyNotFound:
    case KRB5.cacheNotFound:
    case KRB5.cacheMissing:
    case KRB5.cacheEmpty:
      return `${keytab} has no key for this principal: compare sink.sasl.principal with the output of klist -k`;
    case KRB5.clockSkew:
      return "the clock skew is too great: synchronize the clocks of this host, the KDC and the broker";
    case KRB5.kdcUnreachable:
    case KRB5.realmUnknown:
    case KRB5.realmUnresolved:
      return "cannot reach a KDC of the realm: check that it is running and listed in krb5.conf";
    default:
      return `${error.message} (code ${error.minor})`;
  }
}
