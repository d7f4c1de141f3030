package file

import (
	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// load reads the rate and the mix of the built-in clients, or false for no clients.
func (f *reader) load(n *yaml.Node) {
	if on, isBoolean := asBoolean(n); isBoolean && !on {
		f.sc.Quiet = true
		return
	}
	p := scenario.DefaultLoad()
	weight := func(w *float64) func(*yaml.Node) {
		return func(n *yaml.Node) { *w = float64(f.number(n, 1000)) }
	}
	f.mapping(n, yamlKeys{
		"rate":    func(n *yaml.Node) { p.Rate = float64(f.numberFrom(n, 1, 100_000)) },
		"clients": func(n *yaml.Node) { p.Clients = f.numberFrom(n, 1, 256) },
		"mix": func(n *yaml.Node) {
			errs, m := len(f.errs), workload.Mix{}
			f.mapping(n, yamlKeys{"put": weight(&m.Put), "get": weight(&m.Get), "serializable-get": weight(&m.SerializableGet), "delete": weight(&m.Delete), "txn": weight(&m.Txn)})
			if p.Mix = m; len(f.errs) == errs && (m.Put == 0 || m.Get == 0) {
				f.fail(n, "the checks need writes and reads; give put and get a weight above 0")
			}
		},
	})
	f.sc.Load = &p
}
