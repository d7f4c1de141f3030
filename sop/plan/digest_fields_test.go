package plan_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

var everyHostAction = []host.Act{
	host.WriteFile{}, host.RemoveFile{}, host.MakeDir{}, host.Systemctl{}, host.SetAside{}, host.Delete{},
	host.Claim{}, host.Release{}, host.PutProgram{}, host.CopyProgram{}, host.PutFile{}, host.RestoreData{},
	host.ReplayLog{}, host.CopyDir{}, host.LinkDir{}, host.InstallPackage{}, host.AddUser{}, host.Note{},
	host.Command{},
}

var everyAction = []plan.Act{
	plan.On{Act: host.Note{}}, plan.Refresh{}, plan.AddLearner{}, plan.Promote{}, plan.Expel{}, plan.MoveLeader{},
	plan.EditInventory{}, plan.Remember{}, plan.UpdatePeerURL{}, plan.Install{}, plan.CopyProgram{}, plan.CopyFile{},
	plan.Downgrade{}, plan.CancelDowngrade{}, plan.CompactTo{}, plan.ClearAlarm{}, plan.DefragMember{},
	plan.IssueCert{}, plan.RenewCert{}, plan.MakeCA{}, plan.CopyTarget{}, plan.PutBack{}, plan.TellPatroni{},
	plan.RestorePeerURL{}, plan.DisableAuth{}, plan.WriteClientLogin{}, plan.WritePassword{}, plan.AddLogin{},
	plan.ChangeAuth{}, plan.RecordUsers{}, plan.EditSettings{}, plan.RecordCopies{}, plan.SaveSnapshot{Only: true},
	plan.BringSnapshot{}, plan.NoteRestore{}, plan.BuildData{}, plan.ChangeCA{}, plan.EditTrust{}, plan.Resign{},
	plan.Call{}, plan.CallEtcd{}, plan.RecordSeed{}, plan.SendSeededSnapshot{}, plan.RecordDivergence{}, plan.StartPostgres{},
	plan.ElectPrimary{}, plan.PausePatroni{}, plan.TagPatroni{}, plan.ResumePatroni{}, plan.AddClientUser{},
	plan.ChangePassword{}, plan.AddTemporaryUser{}, plan.RemoveTemporaryUser{}, plan.ReplaceLogin{}, plan.SearchWAL{},
}

// notInDigest are the fields that differ between a review and its run.
var notInDigest = []string{
	// stamps
	"SetAside.Stamp", "ChangeCA.Stamp", "RecordSeed.Stamp", "Restoring.Stamp",
	"Restoring.Taken", "Restoring.Began", "Restoring.Ended", "Saved.Taken",
	// generated tokens
	"Install.Token", "RestoreData.Token", "BuildData.SeedToken", "RecordSeed.Token", "SendSeededSnapshot.Token",
	"Restoring.Token", "Claim.Token", "Release.Token",
	// what follows the revision of a cluster that still serves
	"Restoring.Newest", "Restoring.Where", "Restoring.Skipped", "Restoring.Own", "Restoring.Code",
	// what a review without root cannot read
	"Auth.Revision", "Auth.Users", "Auth.Roles", "SeedAuth.NewPasswords",
}

func digestOf(a plan.Act) string {
	return plan.Plan{Stages: []plan.Stage{{Steps: []plan.Step{{Act: a}}}}}.Digest(view.View{})
}

func TestEveryFieldOfEveryActionChangesTheDigest(t *testing.T) {
	for _, a := range everyAction {
		checkFields(t, a, func(a plan.Act) plan.Act { return a })
	}
	for _, a := range everyHostAction {
		checkFields(t, a, func(a host.Act) plan.Act { return plan.On{Act: a} })
	}
}

// checkFields changes each field of an action in turn, also those of the structs in it.
func checkFields[T any](t *testing.T, action T, asAct func(T) plan.Act) {
	changed := reflect.New(reflect.TypeOf(action)).Elem()
	var check func(owner reflect.Value)
	check = func(owner reflect.Value) {
		for i := range owner.NumField() {
			f := owner.Type().Field(i)
			value := reflect.NewAt(f.Type, owner.Field(i).Addr().UnsafePointer()).Elem() // also a private one
			switch {
			case f.Type.Kind() == reflect.Func:
			case f.Type.Kind() == reflect.Struct && f.Type != reflect.TypeFor[time.Time]():
				check(value)
			default:
				changed.Set(reflect.ValueOf(action))
				change(value)
				name := owner.Type().Name() + "." + f.Name
				isSame := digestOf(asAct(action)) == digestOf(asAct(changed.Interface().(T)))
				require.Equal(t, slices.Contains(notInDigest, name), isSame, "%s in %T", name, action)
			}
		}
	}
	check(changed)
}

func change(v reflect.Value) {
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		v.SetBool(!v.Bool())
	case kind == reflect.String:
		v.SetString("other")
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case kind == reflect.Interface:
		v.Set(reflect.ValueOf(host.RemoveFile{}))
	default:
		v.Set(reflect.ValueOf(time.Unix(1, 0)))
	}
}

func TestTheListsHaveEveryAction(t *testing.T) {
	var actions, hostActions []string
	for _, a := range everyAction {
		actions = append(actions, reflect.TypeOf(a).Name())
	}
	for _, a := range everyHostAction {
		hostActions = append(hostActions, reflect.TypeOf(a).Name())
	}
	require.Subset(t, append(actions, "Consent"), typesWithMethod(t, "*.go", "ByHand")) // a Consent is no action
	require.Subset(t, hostActions, typesWithMethod(t, "../host/*.go", "Commands"))
}

func typesWithMethod(t *testing.T, pattern, method string) (names []string) {
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		require.NoError(t, err)
		for _, d := range file.Decls {
			f, isFunc := d.(*ast.FuncDecl)
			if !isFunc || f.Recv == nil || f.Name.Name != method {
				continue
			}
			if receiver, isValue := f.Recv.List[0].Type.(*ast.Ident); isValue {
				names = append(names, receiver.Name)
			}
		}
	}
	require.NotEmpty(t, names)
	return names
}
