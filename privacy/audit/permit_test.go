package audit

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"

	"choir.example/privacy/seal"
)

// From protocol 3 on, every way of publishing a release requires the officer's approval. Older logs
// still verify.
func TestReleasesNeedTheOfficer(t *testing.T) {
	f := found(t, 1, "a")
	olga := f.key()
	f.genesis.Officers = [][32]byte{seal.KeyFingerprint(olga.Public().(ed25519.PublicKey))}
	decided := func(action string) Record {
		d := &Decision{Cluster: "shop", Number: 1, Officer: "olga", Action: action, Job: "j"}
		d.Sign(olga)
		return d
	}
	v3, required := &ProtocolAdopted{3}, &OfficerRequired{"a"}
	for way, at := range map[string]func(*tale) Record{
		"release":   func(s *tale) Record { return nth[*Released](s, 0) },
		"rollback":  func(s *tale) Record { return nth[*RolledOut](s, 2) },
		"promotion": func(s *tale) Record { return nth[*RolledOut](s, 1) },
	} {
		for _, c := range []struct {
			before []Record
			want   string
		}{
			{[]Record{required}, ""},
			{[]Record{v3, required, decided(DecideApprove)}, ""},
			{[]Record{v3, required}, "no officer has approved"},
			{[]Record{v3, decided(DecideHalt)}, "halted"},
			{[]Record{&ProtocolAdopted{2}}, "not newer"},
			{[]Record{&ProtocolAdopted{99}}, "a newer version of choir"},
		} {
			s := f.rollouts()
			last := at(s)
			if way != "rollback" { // drop later records, so that the failure cannot come from them
				s.records = s.records[:slices.Index(s.records, last)+1]
			}
			for _, r := range c.before {
				s.insertBefore(last, r)
			}
			_, got := failed(f.verify(f.bundle(s.records)))
			if !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("%s: %q, want %q", way, got, c.want)
			}
		}
	}
}
