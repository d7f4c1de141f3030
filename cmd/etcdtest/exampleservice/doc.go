// Exampleservice is a client of etcd that survives the suite client-faults. Its instances elect a leader, and
// each watches the key /example/config. The option -bug turns on one of six classic mistakes.
//
// It reads etcdctl's variables, such as ETCDCTL_ENDPOINTS. docs/lab/services.md shows how to test it.
package main
