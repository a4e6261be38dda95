package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/seal"
)

// overseen returns a federation with the officer olga, and a function that signs her approvals.
func overseen(t *testing.T) (*federation, ed25519.PrivateKey, func(uint64, Limits, *JobTerms) Record) {
	f := found(t, 1, "a")
	olga := f.key()
	f.genesis.Officers = [][32]byte{seal.KeyFingerprint(olga.Public().(ed25519.PublicKey))}
	return f, olga, func(number uint64, l Limits, terms *JobTerms) Record {
		d := &Decision{Cluster: "shop", Number: number, Officer: "olga", Action: DecideApprove, Job: "j",
			Limits: l, Terms: terms.Digest()}
		d.Sign(olga)
		return d
	}
}

func (f *federation) judge(t *testing.T, name string, s *tale, want string) Report {
	t.Helper()
	r := f.verify(f.bundle(s.records))
	if _, got := failed(r); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: %q, want %q", name, got, want)
	}
	return r
}

func TestApprovalsHoldWithinTheirLimits(t *testing.T) {
	f, _, approve := overseen(t)
	day := f.genesis.TimeMS / dayMS
	today, old := Limits{Set: true, Until: day}, Limits{}
	last, past := &Dated{(day+1)*dayMS - 1}, &Dated{(day + 1) * dayMS}
	more := []Record{&JobControlled{"j", "stop", 0, dig(1)}, &JobEnded{"j", "stopped", ""},
		&JobControlled{"j", "continue", 5, dig(2)}}
	for name, c := range map[string]struct {
		limits         Limits
		round, release []Record // inserted before the first round and before the release
		want           string
	}{
		"on the last day": {today, []Record{last}, nil, ""},
		"a round after it": {today, []Record{past}, nil,
			"round 0 of job j: the job's approval expired"},
		"a release after it": {today, nil, []Record{past},
			"of job j: the job's approval expired after 2026-03-01"},
		"renewed":            {today, []Record{past, approve(2, Limits{Set: true}, nil)}, nil, ""},
		"more rounds":        {today, more, nil, "no officer has approved"},
		"approved with them": {today, append(more[:3:3], approve(2, Limits{true, 5, 0}, nil)), nil, ""},
		"approved without them": {today, append(more[:3:3], approve(2, today, nil)), nil,
			"covers 0 added"},
		"of protocol 2": {old, append(more[:3:3], past), nil, ""},
	} {
		s := &tale{f.story()}
		s.insertBefore(nth[*RoundOpened](s, 0), append([]Record{&ProtocolAdopted{3},
			&OfficerRequired{"a"}, approve(1, c.limits, nil)}, c.round...)...)
		s.insertBefore(nth[*Released](s, 0), c.release...)
		f.judge(t, name, s, c.want)
	}
	s := &tale{f.story()}
	later := approve(1, today, nil).(*Decision)
	later.Limits.Until++
	s.add(later)
	f.judge(t, "a changed end", s, "signature")
}

func TestRoundsKeepToTheTerms(t *testing.T) {
	f, _, approve := overseen(t)
	for want, change := range map[string]func(*tale, *JobTerms){
		"":                             func(*tale, *JobTerms) {},
		"allow only 0 training rounds": func(_ *tale, r *JobTerms) { r.Rounds = 0 },
		"the round's goal exceeds":     func(_ *tale, r *JobTerms) { r.Scope.Goal = 1 },
		"the approved terms differ": func(s *tale, r *JobTerms) {
			s.add(approve(1, Limits{Set: true}, r))
			r.Scope.Columns = []string{"pregnant"}
		},
		`"again" with 1 added rounds`: func(s *tale, _ *JobTerms) {
			s.cutAt(nth[*JobEnded](s, 0), &JobControlled{"j", "rest", 0, dig(1)},
				&JobControlled{"j", "again", 1, dig(2)})
		},
	} {
		s := &tale{f.story()}
		terms := &JobTerms{Job: "j", Spec: dig(1), Rounds: 1, Privacy: mechanism.None,
			MinimumCohort: nth[*RoundOpened](s, 0).MinimumCohort, Scope: Scope{Model: "model"}}
		s.insertAfter(nth[*JobSubmitted](s, 0), terms)
		change(s, terms)
		f.judge(t, want, s, want)
	}
}

func TestActsNeedTheirPerson(t *testing.T) {
	f, olga, approve := overseen(t)
	key, now := f.genesis.Officers[0], f.genesis.TimeMS
	chain, err := f.root.Certify(seal.RoleOfficer, "olga", olga.Public().(ed25519.PublicKey),
		time.UnixMilli(now), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	hers := sha256.Sum256(chain[0])
	ada, officer := &Acted{"ada", "operator", dig(1), dig(2), now}, &Acted{"olga", "officer", key, hers, now}
	renewed, revoked := &Acted{"olga", "officer", key, dig(3), now}, &PersonRevoked{hers}
	first, node := approve(1, Limits{}, nil), &NodeRevoked{"m"}
	for name, c := range map[string]struct {
		records  []Record
		want     string
		officers int
	}{
		"an older log": {[]Record{node}, "", 1},
		"a later act": {[]Record{ada, node, &NodeRevoked{"n"}},
			"not preceded by a record of who performed it", 1},
		"no act":      {[]Record{ada, ada}, "not an action by that person", 1},
		"another day": {[]Record{&Dated{now + dayMS}, ada, node}, "not fall on the log's current date", 1},
		"an auditor": {[]Record{&Acted{"al", "auditor", dig(1), dig(2), now}, node},
			"expected operator or officer", 1},
		"for an officer":   {[]Record{ada, first}, "other than the officer who signed", 1},
		"after revocation": {[]Record{ada, revoked, officer, first}, "used a revoked certificate", 1},
		"known by an act":  {[]Record{officer, first, ada, revoked}, "", 0},
		"known as holder":  {[]Record{ada, revoked, &Holder{"olga", "officer", chain[0]}}, "", 0},
		"a false holder": {[]Record{ada, revoked, &Holder{"ida", "officer", chain[0]}},
			"was not issued by the root", 1},
		"a renewed officer": {[]Record{renewed, first, ada, revoked,
			&Holder{"olga", "officer", chain[0]}}, "", 1},
	} {
		s := &tale{append(f.story(), &Dated{now})}
		s.add(c.records...)
		if r := f.judge(t, name, s, c.want); len(r.Officers) != c.officers {
			t.Errorf("%s: officers %v", name, r.Officers)
		}
	}
}

// These fields are optional, so a truncated record can still be valid, unlike in the other encoding
// examples.
func TestScopeAndLimitsKeepTheirEncoding(t *testing.T) {
	for _, e := range []example{
		{&JobTerms{Job: "j", Scope: Scope{"m", "t", []string{"c"}, 1, "l",
			[]Condition{{"r", []string{"e"}}}, 2, 3, 4, "", false, "", nil, nil, false, false,
			false, ""}},
			"01 1c 016a" + strings.Repeat("00", 32+8+4) + "016d 0174 010163 01 016c 01 0172 010165 02 03 04"},
		{&JobTerms{Job: "j", Scope: Scope{Model: "m", Differences: true}},
			"01 1c 016a" + strings.Repeat("00", 32+8+4) + "016d" + strings.Repeat("00", 8+7) + "01"},
		{&JobTerms{Job: "j", Scope: Scope{Model: "m", Trainer: "{}"}},
			"01 1c 016a" + strings.Repeat("00", 32+8+4) + "016d" + strings.Repeat("00", 8) + "027b7d"},
		{&JobTerms{Job: "j", Scope: Scope{Model: "m", Encoders: []Encoder{{"c", "n", "d"}}}},
			"01 1c 016a" + strings.Repeat("00", 32+8+4) + "016d" + strings.Repeat("00", 8+3) +
				"01 0163 016e 0164"},
		{&JobTerms{Job: "j", Scope: Scope{Model: "m", Renews: true}},
			"01 1c 016a" + strings.Repeat("00", 32+8+4) + "016d" + strings.Repeat("00", 9) + "01"},
		{&JobTerms{Job: "j", Scope: Scope{Model: "m", Question: "?"}},
			"01 1c 016a" + strings.Repeat("00", 32+8+4) + "016d" + strings.Repeat("00", 9) + "00 013f"},
		{&JobTerms{Job: "j", Scope: Scope{Model: "m", Backtest: true}},
			"01 1c 016a" + strings.Repeat("00", 32+8+4) + "016d" + strings.Repeat("00", 8+6) + "01"},
		{&Decision{Limits: Limits{true, 2, 3}}, "01 1d" + strings.Repeat("00", 4+32+9+3) + "01 02 06"},
	} {
		b := e.bytes(t)
		if got := Encode(e.value.(Record)); !bytes.Equal(got, b) {
			t.Errorf("written as %x, want %x", got, b)
		}
		if got, err := Decode(b); err != nil || fmt.Sprint(got) != fmt.Sprint(e.value) || !bytes.Equal(Encode(got), b) {
			t.Errorf("%x reads as %+v: %v", b, got, err)
		}
		if _, err := Decode(append(b[:len(b)-3], 0, 0, 0)); e.name() == "Decision" && err == nil {
			t.Error("empty limits were read")
		}
	}
}

func TestAnotherEncoderNeedsAnApproval(t *testing.T) {
	with := func(digest string) *JobTerms {
		return &JobTerms{Scope: Scope{Model: "m", Encoders: []Encoder{{"text", "name", digest}}}}
	}
	none := &JobTerms{Scope: Scope{Model: "m"}}
	if !with("a").Covers(with("a")) || with("a").Covers(with("b")) || none.Covers(with("a")) {
		t.Error("an approval must hold for its own encoder, and for no other")
	}
}
