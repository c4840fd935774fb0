import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Election;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.election.LeaderResponse;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.DeleteOption;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.LeaseOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import io.etcd.jetcd.watch.WatchEvent;
import io.grpc.netty.GrpcSslContexts;
import java.io.File;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;

/** The usual work of jetcd. Its lock and its election are calls of the store's services v3lock and v3election. */
public class Work {
  static Client client;

  public static void main(String[] args) {
    // The client's threads would keep the program running after a failure.
    try {
      connect();
      keys();
      watch();
      lease();
      lock();
      election();
      refused(client.getKVClient().put(bytes("/other"), bytes("x")));
      refused(client.getLockClient().lock(bytes("/other"), grant()));
      System.exit(0);
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
  }

  static void connect() throws Exception {
    var tls = GrpcSslContexts.forClient().trustManager(new File(System.getenv("STORE_CA")));
    var builder = Client.builder().endpoints("https://localhost:" + System.getenv("STORE_PORT")).authority("localhost");
    var password = System.getenv("STORE_PASSWORD");
    if (password != null) builder.user(bytes("app")).password(bytes(password));
    else tls.keyManager(new File(System.getenv("STORE_CERT")), new File(System.getenv("STORE_KEY")));
    client = builder.sslContext(tls.build()).build();
  }

  static void keys() throws Exception {
    var kv = client.getKVClient();
    var a = bytes("/app/keys/a");
    say("put", kv.put(a, bytes("1")).get().getHeader().getRevision());
    kv.put(bytes("/app/keys/b"), bytes("2")).get();
    say("put over", kv.put(a, bytes("3"), PutOption.builder().withPrevKV().build()).get().getPrevKv().getValue());
    var descending = GetOption.builder().isPrefix(true).withSortOrder(GetOption.SortOrder.DESCEND).build();
    for (var one : kv.get(bytes("/app/keys/"), descending).get().getKvs())
      say("get", one.getKey(), one.getValue(), one.getCreateRevision(), one.getModRevision(), one.getVersion());
    for (int round = 0; round < 2; round++) {
      var txn = kv.txn().If(new Cmp(a, Cmp.Op.EQUAL, CmpTarget.value(bytes("3"))));
      var done = txn.Then(Op.put(a, bytes("4"), PutOption.DEFAULT)).Else(Op.get(a, GetOption.DEFAULT)).commit().get();
      say("txn", done.isSucceeded(), done.getHeader().getRevision());
    }
    say("delete", kv.delete(bytes("/app/keys/"), DeleteOption.builder().isPrefix(true).build()).get().getDeleted());
  }

  static void watch() throws Exception {
    var events = new LinkedBlockingQueue<WatchEvent>();
    var option = WatchOption.builder().isPrefix(true).withRevision(4).withPrevKV(true).build();
    var listener = Watch.listener(answer -> events.addAll(answer.getEvents()));
    try (var watcher = client.getWatchClient().watch(bytes("/app/keys/"), option, listener)) {
      long last = client.getKVClient().put(bytes("/app/keys/c"), bytes("5")).get().getHeader().getRevision();
      for (long seen = 0; seen < last; ) {
        var event = events.take();
        var kv = event.getKeyValue();
        say("watch", event.getEventType(), kv.getKey(), "'" + kv.getValue() + "' after '" + event.getPrevKV().getValue() + "'");
        seen = kv.getModRevision();
      }
    }
  }

  static void lease() throws Exception {
    var leases = client.getLeaseClient();
    long id = grant();
    client.getKVClient().put(bytes("/app/leased"), bytes("x"), PutOption.builder().withLeaseId(id).build()).get();
    var renewals = new LinkedBlockingQueue<LeaseKeepAliveResponse>();
    try (var keeping = leases.keepAlive(id, Observers.observer(renewals::add))) {
      say("lease renewed", renewals.take().getTTL(), leases.keepAliveOnce(id).get().getTTL());
    }
    var left = leases.timeToLive(id, LeaseOption.builder().withAttachedKeys().build()).get();
    say("lease has", left.getGrantedTTL(), left.getKeys());
    leases.revoke(id).get();
    say("lease revoked", count("/app/leased"));
  }

  static void lock() throws Exception {
    var locks = client.getLockClient();
    var first = locks.lock(bytes("/app/lock"), grant()).get();
    long lease = grant();
    var second = locks.lock(bytes("/app/lock"), lease);
    while (count("/app/lock/") < 2) Thread.sleep(10);
    say("lock waits", !second.isDone());
    locks.unlock(first.getKey()).get();
    say("lock passed on", second.get().getKey().equals(bytes("/app/lock/" + Long.toHexString(lease))));
    client.getLeaseClient().revoke(lease).get();
    say("lock ended with its lease", count("/app/lock/"));
  }

  static void election() throws Exception {
    var election = client.getElectionClient();
    var name = bytes("/app/election");
    var first = election.campaign(name, grant(), bytes("first")).get().getLeader();
    var leaders = new LinkedBlockingQueue<Object>();
    election.observe(name, new Election.Listener() {
      public void onNext(LeaderResponse answer) { leaders.add(answer.getKv().getValue()); }
      public void onError(Throwable error) { leaders.add(error); }
      public void onCompleted() { leaders.add("no more"); }
    });
    say("leader", leaders.take());
    var second = election.campaign(name, grant(), bytes("second"));
    while (count("/app/election/") < 2) Thread.sleep(10);
    election.proclaim(first, bytes("still first")).get();
    say("leader", leaders.take());
    election.resign(first).get();
    say("leader", leaders.take(), election.leader(name).get().getKv().getValue());
    refused(election.proclaim(first, bytes("again")));
    election.resign(second.get().getLeader()).get();
    refused(election.leader(name));
  }

  static long grant() throws Exception {
    return client.getLeaseClient().grant(60).get().getID();
  }

  static long count(String prefix) throws Exception {
    var option = GetOption.builder().isPrefix(true).withCountOnly(true).build();
    return client.getKVClient().get(bytes(prefix), option).get().getCount();
  }

  static void refused(CompletableFuture<?> call) throws InterruptedException {
    try {
      say("not refused:", call.get());
    } catch (ExecutionException error) {
      say("refused:", error.getCause().getClass().getSimpleName(), error.getCause().getMessage());
    }
  }

  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }

  static void say(Object... words) {
    System.out.println(String.join(" ", java.util.Arrays.stream(words).map(String::valueOf).toList()));
  }
}
