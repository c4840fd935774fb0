// The usual work of etcd's own client for Go, and of its package concurrency.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var ctx = clientv3.WithRequireLeader(context.Background())

func main() {
	files := transport.TLSInfo{TrustedCAFile: os.Getenv("STORE_CA"), CertFile: os.Getenv("STORE_CERT"), KeyFile: os.Getenv("STORE_KEY")}
	config := clientv3.Config{
		Endpoints:   []string{"https://localhost:" + os.Getenv("STORE_PORT")},
		DialTimeout: 30 * time.Second,
		TLS:         must(files.ClientConfig()),
	}
	if password := os.Getenv("STORE_PASSWORD"); password != "" {
		config.Username, config.Password = "app", password
	}
	client := must(clientv3.New(config))
	defer client.Close()
	for _, work := range []func(*clientv3.Client){keys, watch, lease, lock, election, transactionalMemory, refusals} {
		work(client)
	}
}

func keys(client *clientv3.Client) {
	fmt.Println("put", must(client.Put(ctx, "/app/keys/a", "1")).Header.Revision)
	must(client.Put(ctx, "/app/keys/b", "2"))
	fmt.Printf("put over %s\n", must(client.Put(ctx, "/app/keys/a", "3", clientv3.WithPrevKV())).PrevKv.Value)
	descending := clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend)
	for _, kv := range must(client.Get(ctx, "/app/keys/", clientv3.WithPrefix(), descending)).Kvs {
		fmt.Printf("get %s %s %d %d %d\n", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version)
	}
	fmt.Printf("get the past %s\n", must(client.Get(ctx, "/app/keys/a", clientv3.WithRev(2))).Kvs[0].Value)
	for range 2 {
		txn := client.Txn(ctx).If(clientv3.Compare(clientv3.Value("/app/keys/a"), "=", "3"))
		done := must(txn.Then(clientv3.OpPut("/app/keys/a", "4")).Else(clientv3.OpGet("/app/keys/a")).Commit())
		fmt.Println("txn", done.Succeeded, done.Header.Revision)
	}
	fmt.Println("delete", must(client.Delete(ctx, "/app/keys/", clientv3.WithPrefix())).Deleted)
}

func watch(client *clientv3.Client) {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := client.Watch(watching, "/app/keys/", clientv3.WithPrefix(), clientv3.WithRev(4), clientv3.WithPrevKV())
	last := must(client.Put(ctx, "/app/keys/c", "5")).Header.Revision
	for seen := int64(0); seen < last; {
		answer := <-answers
		check(answer.Err())
		for _, event := range answer.Events {
			fmt.Printf("watch %s %s %q after %q\n", event.Type, event.Kv.Key, event.Kv.Value, event.PrevKv.GetValue())
			seen = event.Kv.ModRevision
		}
	}
}

func lease(client *clientv3.Client) {
	id := must(client.Grant(ctx, 60)).ID
	must(client.Put(ctx, "/app/leased", "x", clientv3.WithLease(id)))
	renewals := must(client.KeepAlive(ctx, id))
	fmt.Println("lease renewed", (<-renewals).TTL)
	left := must(client.TimeToLive(ctx, id, clientv3.WithAttachedKeys()))
	fmt.Printf("lease has %d %s\n", left.GrantedTTL, left.Keys)
	must(client.Revoke(ctx, id))
	fmt.Println("lease revoked", must(client.Get(ctx, "/app/leased")).Count, must(client.TimeToLive(ctx, id)).TTL)

	put := must(client.Put(ctx, "/app/leased", "y", clientv3.WithLease(must(client.Grant(ctx, 3)).ID)))
	fmt.Println("lease ran out", (<-client.Watch(ctx, "/app/leased", clientv3.WithRev(put.Header.Revision+1))).Events[0].Type)
}

func lock(client *clientv3.Client) {
	first := concurrency.NewMutex(must(concurrency.NewSession(client)), "/app/lock")
	second := concurrency.NewMutex(must(concurrency.NewSession(client)), "/app/lock")
	check(first.Lock(ctx))
	fmt.Println("lock tried:", second.TryLock(ctx))
	locked := make(chan error)
	go func() { locked <- second.Lock(ctx) }()
	waitForTwo(client, "/app/lock/")
	check(first.Unlock(ctx))
	check(<-locked)
	owns := func(mutex *concurrency.Mutex) bool {
		return must(client.Txn(ctx).If(mutex.IsOwner()).Commit()).Succeeded
	}
	fmt.Println("lock passed on", owns(second))
	check(second.Unlock(ctx))
}

func election(client *clientv3.Client) {
	session := must(concurrency.NewSession(client))
	first := concurrency.NewElection(session, "/app/election")
	second := concurrency.NewElection(must(concurrency.NewSession(client)), "/app/election")
	check(first.Campaign(ctx, "first"))
	leaders := second.Observe(ctx)
	fmt.Printf("leader %s\n", (<-leaders).Kvs[0].Value)
	elected := make(chan error)
	go func() { elected <- second.Campaign(ctx, "second") }()
	waitForTwo(client, "/app/election/")
	check(first.Proclaim(ctx, "still first"))
	fmt.Printf("leader %s\n", (<-leaders).Kvs[0].Value)
	check(session.Close())
	check(<-elected)
	fmt.Printf("leader %s\n", (<-leaders).Kvs[0].Value)
	fmt.Println("old leader:", first.Proclaim(ctx, "again"))
	check(second.Resign(ctx))
	_, err := second.Leader(ctx)
	fmt.Println("resigned:", err)
}

func transactionalMemory(client *clientv3.Client) {
	var workers sync.WaitGroup
	for range 20 {
		workers.Go(func() {
			must(concurrency.NewSTM(client, func(memory concurrency.STM) error {
				memory.Put("/app/count", strconv.Itoa(must(strconv.Atoi("0"+memory.Get("/app/count")))+1))
				return nil
			}))
		})
	}
	workers.Wait()
	fmt.Printf("counted %s\n", must(client.Get(ctx, "/app/count")).Kvs[0].Value)
}

func refusals(client *clientv3.Client) {
	_, err := client.Put(ctx, "/other", "x")
	fmt.Println("refused:", err, errors.Is(err, rpctypes.ErrPermissionDenied))
	answer := <-client.Watch(ctx, "/other")
	fmt.Println("refused:", answer.Err())
	_, err = client.Put(ctx, "/app/a", "x", clientv3.WithLease(1))
	fmt.Println("refused:", err, errors.Is(err, rpctypes.ErrLeaseNotFound))
	_, err = client.Authenticate(ctx, "app", "wrong")
	fmt.Println("refused:", err, errors.Is(err, rpctypes.ErrAuthFailed))
}

func waitForTwo(client *clientv3.Client, prefix string) {
	for must(client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count < 2 {
		time.Sleep(10 * time.Millisecond)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
