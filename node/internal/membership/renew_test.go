package membership

import (
	"testing"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"
)

// The node rejects a certificate that is not its own, and keeps the old one.
func TestRenewalTakesOwnCertificatesOnly(t *testing.T) {
	t.Parallel()
	p, dir := newTestFederation(t, "test"), t.TempDir()
	other := newTestFederation(t, "test")
	s := fedtest.NewPublisher().Service()
	p.Coordinator("c1", s)
	m := p.member(dir, "c1")
	before := m.client.Leaf()
	for name, c := range map[string]struct {
		renew func(*choirv1.RenewRequest) (*choirv1.EnrolReply, error)
		say   string
	}{
		"another key": {p.Renewer(fedtest.Public(p.Key()), time.Hour), "not signed by the enrolled key"},
		"another's": {func(*choirv1.RenewRequest) (*choirv1.EnrolReply, error) {
			return &choirv1.EnrolReply{Chain: p.Identity("node-02").Chain}, nil
		}, "it was issued to node node-02"},
		"another federation": {func(*choirv1.RenewRequest) (*choirv1.EnrolReply, error) {
			return &choirv1.EnrolReply{Chain: other.Identity("node-01").Chain}, nil
		}, "does not belong to this federation"},
		"none": {func(*choirv1.RenewRequest) (*choirv1.EnrolReply, error) {
			return &choirv1.EnrolReply{},
				nil
		}, ""},
	} {
		s.OnRenew = c.renew
		_, err := m.requestRenewal(t.Context(), time.Now())
		nodetest.WantError(t, err, c.say)
		if !p.member(dir, "c1").client.Leaf().Equal(before) {
			t.Errorf("%s: the certificate changed", name)
		}
	}
}
