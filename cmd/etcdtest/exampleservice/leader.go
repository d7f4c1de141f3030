package main

import (
	"context"
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	leaderKey    = "/example/leader"
	leaseSeconds = 5
	workInterval = 300 * time.Millisecond
)

// campaign takes part in the election, with a new session whenever one is lost.
func (s service) campaign(ctx context.Context) {
	for ok := true; ok; ok = pause(ctx, workInterval) {
		session, err := s.newSession(ctx)
		if err != nil {
			continue
		}
		s.work(ctx, session)
		session.Orphan() // its lease has expired, or will
	}
}

func (s service) newSession(ctx context.Context) (*concurrency.Session, error) {
	granting, stop := context.WithTimeout(ctx, requestTimeout)
	defer stop()
	lease, err := s.client.Grant(granting, leaseSeconds)
	if err != nil {
		return nil, err
	}
	return concurrency.NewSession(s.client, concurrency.WithLease(lease.ID), concurrency.WithContext(ctx))
}

// work does the leader's job while this instance has the key. It returns when the session is lost.
func (s service) work(ctx context.Context, session *concurrency.Session) {
	isLeader := false
	for pause(ctx, workInterval) {
		if !isLeader || s.bug != ignoresLostSession {
			select {
			case <-session.Done():
				log.Print("the session is lost")
				return
			default:
				isLeader = s.holdsKey(ctx, session.Lease())
			}
		}
		if isLeader {
			log.Print("working as the leader")
		}
	}
}

// holdsKey takes the key if it is free. Asking etcd is safer than waiting for the session to end, which
// the client notices up to a second after the lease has expired.
func (s service) holdsKey(ctx context.Context, lease clientv3.LeaseID) bool {
	ctx, stop := context.WithTimeout(ctx, requestTimeout)
	defer stop()
	got, err := s.client.Get(ctx, leaderKey)
	if err != nil {
		return false
	}
	if len(got.Kvs) > 0 {
		return clientv3.LeaseID(got.Kvs[0].Lease) == lease
	}
	taken, err := s.client.Txn(ctx).
		If(clientv3.Compare(clientv3.CreateRevision(leaderKey), "=", 0)).
		Then(clientv3.OpPut(leaderKey, s.name, clientv3.WithLease(lease))).
		Commit()
	return err == nil && taken.Succeeded
}
