package safeguard

import "github.com/etcdrill/etcdrill/sop/internal/fact"

// Reads returns the facts that are observed for a safeguard.
func Reads(name string) fact.Fact { return fact.All(reads[name]...) }

// Recalls returns the facts that a safeguard reads only if an earlier observation has them.
func Recalls(name string) fact.Fact { return fact.All(recalls[name]...) }

var reads = map[string][]fact.Fact{
	"client-reaches": {fact.Handshakes},
}

var recalls = map[string][]fact.Fact{
	"blank-host":  {fact.Ports},
	"peers-reach": {fact.PeerLinks},
	"same-hash":   {fact.Hashes},
}
