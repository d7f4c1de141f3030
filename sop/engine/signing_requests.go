package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withSigningRequests writes the signing requests that a refusal calls for, and names them in its hint. It
// writes only to files/pki.
func withSigningRequests(ctx context.Context, s *observe.Observer, pl plan.Plan, v view.View, err error) error {
	refusal, isRefused := errors.AsType[*plan.Refusal](err)
	if !isRefused || len(refusal.SigningRequests) == 0 {
		return err
	}
	var paths []string
	for _, request := range signingRequests(pl, v, refusal) {
		path := v.Admin.PKIDir.CSRPath(request.Name)
		if slices.Contains(paths, path) {
			continue
		}
		if failed := writeSigningRequest(ctx, s, v, request); failed != nil {
			refusal.Hint = advice.Say(fmt.Sprintf("%s could not be written: %v; correct that, and run the same command again",
				path, failed))
			return err
		}
		paths = append(paths, path)
	}
	refusal.Hint = advice.Say(fmt.Sprintf("have the CA sign these requests for server and client authentication, "+
		"with the requested names: %s. "+
		"Save each certificate, with that of the issuing CA if there is one, as %s, and run the same command again. "+
		"If the CA's key was in files/pki, restore files/pki/ca/ca.key instead",
		strings.Join(paths, ", "), v.Admin.PKIDir.CertPath("NAME")))
	return err
}

// signingRequests includes those that the same safeguard has for other hosts, so that the CA is asked once.
func signingRequests(pl plan.Plan, v view.View, refusal *plan.Refusal) []plan.SigningRequest {
	all := refusal.SigningRequests
	for _, s := range pl.Needs {
		if s.Name != refusal.Safeguard {
			continue
		}
		if other, isRefused := errors.AsType[*plan.Refusal](s.Holds(v)); isRefused {
			all = slices.Concat(all, other.SigningRequests)
		}
	}
	return all
}

// writeSigningRequest does not store a key that it reads from a host.
func writeSigningRequest(ctx context.Context, s *observe.Observer, v view.View, request plan.SigningRequest) error {
	dir := v.Admin.PKIDir
	if request.KeyHost == "" {
		_, err := dir.RequestLike(s.Random, request.Name, request.Template)
		return err
	}
	file, err := perform.ReadTLSFile(ctx, s, v, request.KeyHost, request.KeyFile)
	if err != nil {
		return err
	}
	key, err := certs.ParseKey(file.Content)
	if err != nil {
		return fmt.Errorf("%s on %s: %w", request.KeyFile, request.KeyHost, err)
	}
	text, err := certs.Request(s.Random, request.Template, key)
	if err != nil {
		return err
	}
	if err := dir.MakeMemberDirs(); err != nil {
		return err
	}
	return atomicfile.Write(dir.CSRPath(request.Name), text, 0o644)
}
