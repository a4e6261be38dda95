package coordinator

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// calledBy returns the context in which c1 runs a person's call.
func (f *testFederation) calledBy(cred *seal.Credential, method string) context.Context {
	f.t.Helper()
	leaf, err := x509.ParseCertificate(cred.Chain[0])
	if err != nil {
		f.t.Fatal(err)
	}
	info := credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}}
	ctx, err := f.member("c1").authorise(peer.NewContext(f.ctx(), &peer.Peer{AuthInfo: info}), method)
	if err != nil {
		f.t.Fatal(err)
	}
	return ctx
}

func (f *testFederation) asOperator() context.Context {
	return f.calledBy(f.certify(seal.RoleOperator, "ada"), choirv1.Operators_SubmitJob_FullMethodName)
}

// actOf maps each call with which a person changes the federation to the first audit record that
// the call writes.
var actOf = map[string]audit.Record{
	"CreateToken":        &audit.TokenCreated{},
	"RevokeToken":        &audit.TokenRevoked{},
	"RevokeNode":         &audit.NodeRevoked{},
	"RevokePerson":       &audit.PersonRevoked{},
	"AdmitOfficer":       &audit.OfficerAdmitted{},
	"ApproveCoordinator": &audit.CoordinatorApproved{},
	"RemoveCoordinator":  &audit.CoordinatorRemoved{},
	"RenewCoordinator":   &audit.CoordinatorRenewed{},
	"RotateRoot":         &audit.RootRotated{},
	"SubmitJob":          &audit.JobSubmitted{},
	"Ask":                &audit.JobSubmitted{},
	"Push":               &audit.JobSubmitted{},
	"ControlJob":         &audit.JobControlled{Action: state.ActionPause},
	"DeleteJob":          &audit.JobControlled{Action: "delete"},
	"DeleteRelease":      &audit.ReleaseDeleted{},
	"RollBack":           &audit.RolledOut{By: "ada"},
	"Promote":            &audit.RolledOut{By: "ada"},
	"Decide":             &audit.Decision{},
	"Give":               &audit.Order{},
}

// Every command that a person's call commits records that person and the time. A handler that drops
// its context cannot bypass this, because a record without a person is rejected.
func TestEveryCallThatChangesSomethingNamesItsPerson(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		c, tokens := f.member("c1"), 0
		token := func() *choirv1.Command {
			tokens++
			return &choirv1.Command{Body: &choirv1.Command_CreateToken{CreateToken: &choirv1.CreateToken{
				Id: fmt.Sprint("t", tokens), Role: "node", ExpiresMs: 1, SecretHash: slices.Repeat([]byte{1}, 32)}}}
		}
		for method, rule := range calls {
			if rule.fresh != command || !slices.Contains(readers, rule.roles[0]) {
				continue
			}
			// commits nothing; the job's submission is recorded later
			if method == choirv1.Encoders_Put_FullMethodName {
				continue
			}
			if r := actOf[method[strings.LastIndex(method, "/")+1:]]; !audit.IsAct(nil, r) {
				t.Errorf("%s needs a row in actOf, and its record a case in audit.IsAct", method)
			}
			time.Sleep(time.Second)
			cred := f.certify(rule.roles[0], "ada")
			if err := c.proposer.Commit(f.calledBy(cred, method), token(), nil); err != nil {
				t.Fatalf("%s: %v", method, err)
			}
			log := c.replica.State().Log
			r, _ := audit.Decode(log.Record(log.Size() - 2))
			a, ok := r.(*audit.Acted)
			if !ok || a.Name != "ada" || a.Role != string(rule.roles[0]) || a.TimeMS != time.Now().UnixMilli() ||
				fmt.Sprintf("%x", a.Certificate) != seal.Fingerprint(cred.Chain[0]) {
				t.Errorf("%s: the record before the act is %+v", method, r)
			}
		}
		err := c.proposer.Commit(f.ctx(), token(), nil)
		if tokens <= len(actOf) || err == nil ||
			!strings.Contains(err.Error(), "does not identify the person who requested it") {
			t.Errorf("after %d calls, an act without a person: %v", tokens-1, err)
		}
	})
}
