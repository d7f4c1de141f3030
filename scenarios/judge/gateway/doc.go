// Package gateway is the client of a scenario's load that behaves like Patroni. It holds one lease
// on a key for the whole run, and uses only etcd's HTTP gateway, which can fail while gRPC works.
//
//	client.go  requests to the gateway
//	survey.go  which members serve gRPC, but not the gateway
//	holder.go  the lease, and what became of it
//
// A failed request alone proves nothing, because faults and a busy machine fail requests too. So the
// lease outlasts such periods, and a gateway counts as broken only on a member that serves gRPC.
package gateway
