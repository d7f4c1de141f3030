package scenario

import (
	"go/parser"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/moment"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Source prints every field of a scenario, including fields that are added later.
func TestSourceLeavesNothingOut(t *testing.T) {
	row := Scenario{Strikes: []Strike{{At: moment.Before("start etcd"), Fault: fault.Bridge(), Until: moment.After("start etcd")}}, Inspections: make([]judge.Inspection, 1), Sweep: &Sweep{}, Ending: Ending{diagnosis: &DiagnosisTest{}},
		Start: Start{Inventory: &inventory.Inventory{}, Postgres: &postgres.Settings{}}}
	row.extras.FinalState = map[string]string{}
	parts := []reflect.Value{reflect.ValueOf(&row).Elem(), reflect.ValueOf(&row.Start).Elem(), reflect.ValueOf(&row.Ending).Elem(), reflect.ValueOf(&row.Strikes[0]).Elem(), reflect.ValueOf(row.Sweep).Elem()}
	for _, part := range parts {
		for i := range part.NumField() {
			f := part.Field(i)
			if !f.CanSet() {
				continue
			}
			switch f.Kind() {
			case reflect.Bool:
				f.SetBool(true)
			case reflect.Int, reflect.Int64:
				f.SetInt(1)
			case reflect.String:
				f.SetString("x")
			case reflect.Slice:
				if f.IsNil() {
					f.Set(reflect.MakeSlice(f.Type(), 1, 1))
				}
			}
		}
	}
	source := row.Source()
	_, err := parser.ParseExpr("[]Scenario{\n" + source + "}")
	require.NoError(t, err, source)
	for _, part := range parts {
		for i := range part.NumField() {
			if !part.Field(i).IsZero() || part.Field(i).CanSet() { // the other fields are set only from files
				name := strings.Replace(part.Type().Field(i).Name, "extras", "like", 1) // of the extras, a sweep sets this one
				require.Regexp(t, `\b`+name+":", source, part.Type().String())
			}
		}
	}
}
