package scenario

import (
	"go/parser"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Source prints every field of a scenario, including fields that are added later.
func TestSourceLeavesNothingOut(t *testing.T) {
	row := Scenario{Strikes: []Strike{{At: moment.Before("start etcd"), Fault: fault.Bridge()}}, Inspections: make([]judge.Inspection, 1), Sweep: &Sweep{}, Ending: Ending{Diagnosis: &DiagnosisTest{}},
		Start: Start{Inventory: &inventory.Inventory{}, Capture: &CapturedStart{}, Postgres: &postgres.Settings{}}}
	row.FinalState = map[string]string{}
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
			field := part.Type().Field(i)
			isDataOfFault := field.Name == "Named" // the source has the fault itself
			if !isOnlyInFiles(part.Type(), field) && !isDataOfFault && (field.IsExported() || !part.Field(i).IsZero()) {
				require.Regexp(t, `\b`+field.Name+":", source, part.Type().String())
			}
		}
	}
}

// isOnlyInFiles reports whether only files, flags and kill sweeps set a field. Those come last in a Scenario.
func isOnlyInFiles(owner reflect.Type, field reflect.StructField) bool {
	first, _ := reflect.TypeFor[Scenario]().FieldByName("File")
	return owner == reflect.TypeFor[Scenario]() && field.Index[0] >= first.Index[0]
}
