package audit

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/privacy/seal"
)

// joins returns the records of a machine that requests to become a coordinator and is approved. It
// saves the machine's key in f.
func (f *federation) joins(name string) []Record {
	f.t.Helper()
	key, issuing := f.key(), f.key()
	f.keys[name] = key
	public, issues := key.Public().(ed25519.PublicKey), issuing.Public().(ed25519.PublicKey)
	issuer, err := f.root.CertifyIssuer(name, issues, noon, month)
	if err != nil {
		f.t.Fatal(err)
	}
	token := "t-" + name + string(public[:4])
	c := Coordinator{Name: name, Address: name + ":2",
		Chain: f.certify(seal.RoleCoordinator, name, key, month)}
	f.chains[name] = c.Chain
	return []Record{
		&TokenCreated{token, "coordinator", 1, 0},
		&JoinRequested{token, name, c.Address, public, issues, noon.UnixMilli()},
		&CoordinatorApproved{c, issuer, noon.UnixMilli()},
	}
}

// sequel returns records that continue story. The finished job gets another round, is paused,
// resumed, stopped during its evaluation, and continued until its release. d becomes a coordinator;
// c is removed and rejoins with new keys. A node, a token and a person are revoked, and a join
// request ends together with its token.
func (f *federation) sequel() []Record {
	records := append(f.story(), &JobControlled{"j", "continue", 1, dig(6)})
	more := f.round(3, 1, roundTraining, "m n", "o")
	more[0].(*RoundOpened).Model = made(1)
	more[0].(*RoundOpened).Goal = 2 // so that the round is already full when o's batch arrives below
	records = append(records, slices.Delete(more, 2, 3)...)
	for _, r := range records[len(records)-3:] {
		switch r := r.(type) {
		case *RoundCut:
			r.Count, r.Weight = 2, 3
		case *Charged:
			r.Nodes = 2
		case *RoundClosed:
			r.Count, r.Weight, r.Sum = 2, 3, dig(0x70)
		}
	}
	records = append(records, &JobControlled{"j", "pause", 0, dig(6)},
		&JobControlled{"j", "resume", 0, dig(6)})
	test := f.round(4, 1, roundEvaluation, "m n")
	records = append(records, test[0], &JobControlled{"j", "stop", 0, dig(6)})
	records = append(records, test[1:]...)
	records = append(records, &JobEnded{"j", "stopped", ""},
		&JobControlled{"j", "continue", 0, dig(6)},
		&Released{"model", 2, "j", 3,
			[]Variant{{"float32", made(3), 128, true, ""}, {"int8", candidate, 32, true, ""}}},
		&JobEnded{"j", "finished", ""})
	records = append(records, f.joins("d")...)
	records = append(records, f.epoch("d", 1), &CoordinatorRemoved{"c"})
	records = append(records, f.joins("c")...)
	records = append(records, f.epoch("c", 1), &CoordinatorRemoved{"b"})
	records = append(records, f.joins("e")[:2]...)
	records = append(records, &TokenRevoked{records[len(records)-1].(*JoinRequested).Token},
		&TokenCreated{"t-p", "node", 1, 0}, &TokenRevoked{"t-p"})
	return append(records, &NodeRevoked{"o"}, &PersonRevoked{dig(7)})
}

func TestContinuedHistoryVerifies(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	records := f.sequel()
	if r := f.verify(f.bundle(records, "a", "c", "d")); !r.OK || r.Rounds != 5 {
		t.Errorf("%+v", r)
	}
	for n := 1; n <= len(records); n++ { // the first n records must also be valid
		if _, err := replay(encoded(records[:n])); err != nil {
			t.Errorf("the first %d records: %v", n, err)
		}
	}
}

// A log head counts only signatures from those who were coordinators at that head, and only with
// their current certificates.
func TestSignaturesAreOfTheCoordinatorsAsOfTheHead(t *testing.T) {
	for _, c := range []struct {
		signers string
		spoil   func(f *federation)
		want    string // "" if it verifies
	}{
		{"a c d", nil, ""},
		{"a d", nil, ""},
		{"d", nil, "1 of 3 coordinators signed, but a majority is 2"},
		{"a b", nil, "signature of b: the signer is not a coordinator"},
		{"a b d", nil, "signature of b: the signer is not a coordinator"},
		{"a e", nil, "signature of e: the signer is not a coordinator"},
		{"a c", func(f *federation) { f.chains["c"] = f.genesis.Coordinators[2].Chain },
			"signature of c: the signer's certificate differs from the one recorded in the log"},
		{"a c", func(f *federation) { f.keys["c"] = f.firstKeys["c"] },
			"signature of c: signature is invalid"},
	} {
		f := found(t, 1, "a", "b", "c")
		records := f.sequel()
		if c.spoil != nil {
			c.spoil(f)
		}
		names, details := failed(f.verify(f.bundle(records, strings.Fields(c.signers)...)))
		if c.want == "" && len(names) > 0 || c.want != "" &&
			(!slices.Equal(names, []string{"signatures"}) || details != c.want) {
			t.Errorf("signed by %s: failed are %v: %s; want %q", c.signers, names, details, c.want)
		}
	}
}

func TestUnlawfulSequelIsFound(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	join := nth[*JoinRequested]
	approve := nth[*CoordinatorApproved]
	control := nth[*JobControlled]
	for _, c := range []struct {
		name   string
		change func(s *tale)
		want   string
	}{
		// Tokens and revocations.
		{"token for a person", func(s *tale) { nth[*TokenCreated](s, 0).Role = "operator" },
			`token t-m is for role "operator", but only nodes and coordinators can join with a token`},
		{"node by a coordinator's token", func(s *tale) { nth[*TokenCreated](s, 0).Role = "coordinator" },
			"node m enrolled with token t-m, which is for a coordinator"},
		{"coordinator by a node's token", func(s *tale) { nth[*TokenCreated](s, 3).Role = "node" },
			"coordinator d requested to join with token "},
		{"token revoked that never was", func(s *tale) { s.add(&TokenRevoked{"t"}) },
			"token t was revoked, but does not exist"},
		{"token revoked twice", func(s *tale) { s.add(&TokenRevoked{"t-p"}) },
			"token t-p was revoked, but does not exist or was already revoked"},
		{"enrolled with a revoked token", func(s *tale) { s.add(&Enrolled{"p", digest(9), "t-p"}) },
			"node p enrolled with token t-p, which was revoked"},
		{"enrolled with a revoked key", func(s *tale) {
			s.add(&TokenCreated{"t-q", "node", 1, 0}, &Enrolled{"q", nth[*Enrolled](s, 2).Key, "t-q"})
		}, "node q enrolled with a key that was revoked"},
		{"node revoked that never enrolled", func(s *tale) { s.add(&NodeRevoked{"p"}) },
			"node p was revoked, but is not enrolled"},
		{"node revoked twice", func(s *tale) { s.add(&NodeRevoked{"o"}) },
			"node o was revoked, but is not enrolled or was already revoked"},
		{"revoked node in a cohort",
			func(s *tale) { s.insertBefore(nth[*RoundOpened](s, 4), &NodeRevoked{"o"}) },
			"round 3 of job j: the cohort contains node o, which is revoked or not enrolled"},
		{"revoked node counted",
			func(s *tale) { s.insertAfter(nth[*RoundOpened](s, 4), &NodeRevoked{"n"}) },
			"round 3 of job j counts node n: the node was revoked"},
		{"person revoked twice", func(s *tale) { s.add(&PersonRevoked{dig(7)}) }, "was revoked twice"},

		// Coordinators.
		{"coordinator asks to join", func(s *tale) { join(s, 0).Name = "a" },
			"a requested to join, but is already a coordinator or has a pending request"},
		{"asked twice", func(s *tale) {
			again := copyOf(join(s, 2))
			s.insertAfter(join(s, 2), again)
		}, "e requested to join, but is already a coordinator or has a pending request"},
		{"corrects its address with another key", func(s *tale) {
			again := copyOf(join(s, 2))
			again.Address = "e:9"
			again.Key = join(s, 0).Key
			s.insertAfter(join(s, 2), again)
		}, "e requested to join, but is already a coordinator or has a pending request"},
		{"one key for two", func(s *tale) { j := join(s, 0); j.IssuerKey = j.Key },
			"coordinator d requested to join without a separate, valid key for its issuing certificate"},
		{"half an issuer key", func(s *tale) { j := join(s, 0); j.IssuerKey = j.IssuerKey[:16] },
			"coordinator d requested to join without a separate, valid key for its issuing certificate"},
		{"half a key", func(s *tale) { j := join(s, 0); j.Key = j.Key[:16] },
			"and an invalid key of 16 bytes"},
		{"asked with a token that another used", func(s *tale) { join(s, 1).Token = join(s, 0).Token },
			"coordinator c requested to join with token "},
		{"approved without asking", func(s *tale) { s.drop(join(s, 0)) },
			"coordinator d was approved, but there is no join request from its address, d:2"},
		{"approved at another address", func(s *tale) { approve(s, 0).Coordinator.Address = "d:3" },
			"coordinator d was approved, but there is no join request from its address, d:3"},
		{"approved after the token was revoked",
			func(s *tale) { s.insertAfter(join(s, 0), &TokenRevoked{join(s, 0).Token}) },
			"coordinator d was approved, but there is no join request"},
		{"approved twice", func(s *tale) { s.insertAfter(approve(s, 0), copyOf(approve(s, 0))) },
			"coordinator d was approved, but there is no join request"},
		{"approved with another's certificate",
			func(s *tale) { approve(s, 0).Coordinator.Chain = approve(s, 1).Coordinator.Chain },
			"the certificate was issued to coordinator c; its name, role or key does not match"},
		{"approved for another key", func(s *tale) {
			approve(s, 0).Coordinator.Chain = f.certify(seal.RoleCoordinator, "d", f.keys["a"], month)
		}, "the certificate was issued to coordinator d; its name, role or key does not match"},
		{"approved as an operator", func(s *tale) {
			approve(s, 0).Coordinator.Chain = f.certify(seal.RoleOperator, "d", f.keys["d"], month)
		}, "the certificate was issued to operator d; its name, role or key does not match"},
		{"approved before its certificate",
			func(s *tale) { approve(s, 0).TimeMS = noon.Add(-time.Hour).UnixMilli() },
			"expired or not yet valid"},
		{"approved without an issuer", func(s *tale) { approve(s, 0).Issuer = nil },
			"approval of coordinator d: issuing certificate: certificate does not belong to this " +
				"federation"},
		{"approved with another's issuer", func(s *tale) { approve(s, 0).Issuer = approve(s, 1).Issuer },
			"the issuing certificate is not for the coordinator's issuing key"},
		{"approved with an issuer that is none",
			func(s *tale) { a := approve(s, 0); a.Issuer = a.Coordinator.Chain[0] },
			"issuing certificate: d is not an issuing certificate restricted to nodes"},
		{"removed coordinator approved again without the root", func(s *tale) {
			again := copyOf(join(s, 0))
			again.Token = "t-again"
			s.add(&CoordinatorRemoved{"d"}, &TokenCreated{"t-again", "coordinator", 1, 0}, again,
				copyOf(approve(s, 0)))
		}, "coordinator d was approved with a revoked certificate"},
		{"removed founder approved again without the root", func(s *tale) {
			again, d := copyOf(join(s, 0)), copyOf(approve(s, 0)) // uses d's issuer
			again.Token, again.Name, again.Key = "t-again", "b",
				f.firstKeys["b"].Public().(ed25519.PublicKey)
			d.Coordinator = Coordinator{Name: "b", Address: again.Address,
				Chain: f.genesis.Coordinators[1].Chain}
			s.add(&TokenCreated{"t-again", "coordinator", 1, 0}, again, d)
		}, "coordinator b was approved with a revoked certificate"},
		{"stranger removed", func(s *tale) { s.add(&CoordinatorRemoved{"x"}) },
			"coordinator x was removed, but is not a coordinator, or is the last one"},
		{"removed twice", func(s *tale) { s.add(&CoordinatorRemoved{"b"}) },
			"coordinator b was removed, but is not a coordinator, or is the last one"},
		{"last one removed", func(s *tale) {
			s.add(&CoordinatorRemoved{"c"}, &CoordinatorRemoved{"d"}, &CoordinatorRemoved{"a"})
		}, "coordinator a was removed, but is not a coordinator, or is the last one"},
		{"epoch of a removed coordinator", func(s *tale) { s.add(f.epoch("b", 2)) },
			"an epoch key was announced by b, which is not a coordinator"},
		{"batch of a removed coordinator",
			func(s *tale) { s.insertAfter(nth[*RoundOpened](s, 4), &CoordinatorRemoved{"a"}) },
			"round 3 of job j accepts a batch from a, which is not a coordinator"},

		// Jobs.
		{"control of no job", func(s *tale) { s.add(&JobControlled{"k", "stop", 0, dig(6)}) },
			`job controlled: there is no job "k"`},
		{"unknown action", func(s *tale) { control(s, 1).Action = "sing" },
			`job j received the action "sing"`},
		{"paused twice", func(s *tale) { control(s, 2).Action = "pause" },
			`job j received the action "pause" with 0 added rounds, which was not allowed at that point`},
		{"resumed without a pause", func(s *tale) { s.drop(control(s, 1)) },
			`job j received the action "resume"`},
		{"paused for two rounds", func(s *tale) { control(s, 1).Rounds = 2 },
			`job j received the action "pause" with 2 added rounds`},
		{"stopped twice", func(s *tale) { s.insertAfter(control(s, 3), copyOf(control(s, 3))) },
			`job j received the action "stop"`},
		{"stopped after its end", func(s *tale) { s.add(copyOf(control(s, 3))) },
			`job j received the action "stop"`},
		{"finished job continued for nothing", func(s *tale) { control(s, 0).Rounds = 0 },
			`job j received the action "continue" with 0 added rounds`},
		{"continued while it runs", func(s *tale) { s.insertAfter(control(s, 0), copyOf(control(s, 0))) },
			`job j received the action "continue" with 1 added rounds`},
		{"specification changed by a pause", func(s *tale) { control(s, 1).Spec = dig(9) },
			`job j received the action "pause" with 0 added rounds; the job's specification must change if ` +
				`and only if the number of rounds changes`},
		{"more rounds by the same specification", func(s *tale) { control(s, 0).Spec = dig(1) },
			`job j received the action "continue" with 1 added rounds; the job's specification must change if ` +
				`and only if the number of rounds changes`},
		{"round of a paused job", func(s *tale) { s.drop(control(s, 2)) },
			"round 4 of job j opened while the job was paused or stopping"},
		{"round of a job that is to stop", func(s *tale) {
			stop := control(s, 3)
			s.drop(stop)
			s.insertBefore(nth[*RoundOpened](s, 5), stop)
		}, "round 4 of job j opened while the job was paused or stopping"},
		{"stopped, and nobody asked", func(s *tale) { s.drop(control(s, 3)) },
			"job j stopped although no stop was requested"},
		{"stopped with an open round", func(s *tale) {
			end := nth[*JobEnded](s, 1)
			s.drop(end)
			s.insertAfter(control(s, 3), end)
		}, "job ended: round 4 of job j is still open"},
		{"finished instead of stopped", func(s *tale) { nth[*JobEnded](s, 1).State = "finished" },
			"job j finished while it was paused or stopping"},
		{"released while paused",
			func(s *tale) { s.insertBefore(nth[*Released](s, 1), &JobControlled{"j", "pause", 0, dig(6)}) },
			"job j created a release while it was paused"},
		{"released instead of stopped",
			func(s *tale) { s.drop(nth[*JobEnded](s, 1)); s.drop(control(s, 4)) },
			"job j created a release while it was paused or stopping"},
		{"released again without another round", func(s *tale) {
			s.insertBefore(nth[*RoundOpened](s, 4),
				&Released{"model", 2, "j", 1, nth[*Released](s, 0).Variants})
		}, "job j created two releases without training in between"},
		{"evaluation's number used again", func(s *tale) { nth[*RoundOpened](s, 4).Round = 2 },
			"round 2 attempt 1 of job j opened; expected round 3 attempt 1"},
		{"batch beyond the goal", func(s *tale) {
			s.insertBefore(nth[*RoundCut](s, 3),
				&BatchAccepted{"j", 3, 1, dig(9), dig(9), "a", []Accepted{{"o", dig(9), 1}}})
		}, "round 3 of job j accepts a batch after reaching its goal of 2"},
	} {
		f.keys = map[string]ed25519.PrivateKey{"a": f.firstKeys["a"], "b": f.firstKeys["b"],
			"c": f.firstKeys["c"]}
		s := &tale{f.sequel()}
		c.change(s)
		if _, err := replay(encoded(s.records)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v; want %q", c.name, err, c.want)
		}
	}
}

// A release may use the model of an earlier round if that model was evaluated together with the
// last round's model. The release must then list exactly that model's variants.
func TestReleaseOfAnEarlierRound(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	story := func(of uint64, blobs ...[32]byte) [][]byte {
		s := &tale{f.story()}
		test := nth[*RoundOpened](s, 3)
		s.records = s.records[:slices.IndexFunc(s.records,
			func(r Record) bool { return r == Record(test) })]
		s.records = append(s.records, f.round(2, 1, roundTraining, "m n")...)
		both := f.round(3, 1, roundEvaluation, "m n")
		both[0].(*RoundOpened).Candidates = [][32]byte{made(2), dig(0x61), made(1), dig(0x62)}
		r := &Released{"model", 1, "j", of, nil}
		for i, b := range blobs {
			r.Variants = append(r.Variants, Variant{string(rune('a' + i)), b, 1, true, ""})
		}
		return encoded(append(append(s.records, both...), r, &JobEnded{"j", "finished", ""}))
	}
	for name, c := range map[string]struct {
		records [][]byte
		allowed bool
	}{
		"the last":          {story(2, made(2), dig(0x61)), true},
		"the earlier":       {story(1, made(1), dig(0x62)), true},
		"both":              {story(2, made(2), dig(0x61), made(1), dig(0x62)), false},
		"variants mixed":    {story(1, made(1), dig(0x61)), false},
		"variant left out":  {story(1, made(1)), false},
		"another's model":   {story(1, made(2), dig(0x61)), false},
		"not a round's own": {story(0, made(0), dig(0x61)), false},
	} {
		if _, err := replay(c.records); (err == nil) != c.allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// After its release, a recurring job is idle. No round may open until its next run starts from the
// released model.
func TestRestingJobTrainsAgain(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	s := &tale{f.story()}
	s.drop(nth[*JobEnded](s, 0))
	rest, again := &JobControlled{"j", "rest", 0, dig(1)}, &JobControlled{"j", "again", 1, dig(6)}
	next := f.round(3, 1, roundTraining, "m n")
	next[0].(*RoundOpened).Model = made(1)
	for name, c := range map[string]struct {
		records []Record
		allowed bool
	}{
		"as it should":     {append([]Record{rest, again}, next...), true},
		"before its time":  {append([]Record{rest}, next...), false},
		"it did not rest":  {append([]Record{again}, next...), false},
		"rested twice":     {[]Record{rest, rest}, false},
		"paused meanwhile": {[]Record{rest, &JobControlled{"j", "pause", 0, dig(1)}, again}, false},
		"stopped at rest": {[]Record{rest, &JobControlled{"j", "stop", 0, dig(1)},
			&JobEnded{"j", "stopped", ""}}, true},
		// The last round was an evaluation round.
		"early after its end": {[]Record{&JobControlled{"j", "early", 0, dig(6)}}, false},
		"early in its last one": {append(append([]Record{rest, again}, next...),
			&JobControlled{"j", "early", 0, dig(7)}), true},
	} {
		if _, err := replay(encoded(append(slices.Clone(s.records),
			c.records...))); (err == nil) != c.allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A failed job can continue with further attempts at the round that failed.
func TestFailedJobGoesOn(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	s := &tale{f.story()}
	s.insertBefore(nth[*RoundCut](s, 2), &RoundAbandoned{"j", 2, 1, "too few"},
		&JobEnded{"j", "failed", "too few"})
	s.records = s.records[:slices.IndexFunc(s.records,
		func(r Record) bool { return r == Record(nth[*RoundCut](s, 2)) })]
	s.add(&JobControlled{"j", "continue", 0, dig(1)})
	again := f.round(2, 2, roundEvaluation, "m n")
	if _, err := replay(encoded(append(slices.Clone(s.records), again...))); err != nil {
		t.Error(err)
	}
	again[0].(*RoundOpened).Attempt = 1
	if _, err := replay(encoded(append(s.records, again...))); err == nil {
		t.Error("an attempt's number was used twice")
	}
}

// If a job is stopped during an evaluation and then gets more rounds, it does not finish that
// evaluation.
func TestMoreRoundsLeaveAnEvaluationBehind(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	s := &tale{f.story()}
	for _, r := range []Record{nth[*RoundCut](s, 2), nth[*Charged](s, 2), nth[*Released](s, 0),
		nth[*JobEnded](s, 0)} {
		s.drop(r)
	}
	last := nth[*RoundClosed](s, 2)
	s.insertBefore(last, &JobControlled{"j", "stop", 0, dig(1)}, &RoundAbandoned{"j", 2, 1, "too few"},
		&JobEnded{"j", "stopped", ""},
		&JobControlled{"j", "continue", 1, dig(6)})
	s.drop(last)
	next := f.round(3, 1, roundTraining, "m n")
	next[0].(*RoundOpened).Model = made(1)
	if _, err := replay(encoded(append(s.records, next...))); err != nil {
		t.Error(err)
	}
	if _, err := replay(encoded(append(s.records,
		f.round(2, 2, roundEvaluation, "m n")...))); err == nil {
		t.Error("the evaluation went on")
	}
}

func (f *federation) roster(signers ...string) Roster {
	r := Roster{Cluster: "shop", Version: 7, Coordinators: slices.Clone(f.genesis.Coordinators)}
	r.resign(f, signers...)
	return r
}

func (r *Roster) resign(f *federation, signers ...string) {
	r.Signatures = nil
	for _, s := range signers {
		r.Signatures = append(r.Signatures, r.Sign(s, f.keys[s]))
	}
}

func TestRoster(t *testing.T) {
	f, other := found(t, 1, "a", "b", "c"), found(t, 2, "a", "b", "c")
	for _, c := range []struct {
		name   string
		change func(r *Roster)
		want   string
	}{
		{"all", func(*Roster) {}, ""},
		{"a majority", func(r *Roster) { r.resign(f, "a", "c") }, ""},
		{"one", func(r *Roster) { r.resign(f, "a") },
			"roster: 1 of 3 coordinators signed, but a majority is 2"},
		{"nobody", func(r *Roster) { r.Signatures = nil }, "roster: 0 of 3 coordinators signed"},
		{"nobody in it", func(r *Roster) { r.Coordinators, r.Signatures = nil, nil },
			"roster: 0 of 0 coordinators signed, but a majority is 1"},
		{"one twice", func(r *Roster) { r.resign(f, "a", "a") },
			"the signers are not sorted or contain duplicates"},
		{"a coordinator twice",
			func(r *Roster) { r.Coordinators[1] = r.Coordinators[0]; r.resign(f, "a") },
			"the coordinators are not sorted or contain duplicates"},
		{"a stranger", func(r *Roster) { r.Signatures = append(r.Signatures, Signature{Signer: "x"}) },
			"signature of x: the signer is not in the roster"},
		{"another version", func(r *Roster) { r.Version++ }, "signature of a: signature is invalid"},
		{"another address", func(r *Roster) { r.Coordinators[1].Address = "x:1" },
			"signature of a: signature is invalid"},
		{"another federation", func(r *Roster) { r.Cluster = "stall" },
			`the roster belongs to federation "stall", not "shop"`},
		{"another root", func(r *Roster) { *r = other.roster("a", "b", "c") },
			"signature of a: certificate does not belong to this federation"},
		{"a person's certificate", func(r *Roster) {
			r.Coordinators[0].Chain = f.certify(seal.RoleOperator, "a", f.keys["a"], month)
			r.resign(f, "a", "b", "c")
		}, "signature of a: the signer's certificate was issued to operator a"},
		{"another's certificate", func(r *Roster) {
			r.Coordinators[0].Chain = f.certify(seal.RoleCoordinator, "b", f.keys["a"], month)
			r.resign(f, "a", "b", "c")
		}, "signature of a: the signer's certificate was issued to coordinator b"},
	} {
		r := f.roster("a", "b", "c")
		c.change(&r)
		err := r.Verify(f.root.Certificate(), noon)
		if c.want == "" && err != nil || c.want != "" &&
			(err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
	if err := f.roster("a", "b").Verify(f.root.Certificate(), noon.Add(2*month)); err == nil {
		t.Error("signed with certificates that have expired: no error")
	}
}

// A removed coordinator can sign a roster that lists only itself, but anyone who holds an earlier
// roster rejects it.
func TestNewRosterMustFollowTheHeldOne(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	held, alone := f.roster("a", "b", "c"), f.roster()
	alone.Version, alone.Coordinators = 99, alone.Coordinators[2:]
	alone.resign(f, "c")
	if err := alone.Verify(f.root.Certificate(), noon); err != nil {
		t.Fatal(err)
	}
	if alone.SignedByMajorityOf(held) {
		t.Error("one of three took over")
	}
	next := f.roster()
	next.Version, next.Coordinators = 8, next.Coordinators[:2]
	next.resign(f, "a", "b")
	if !next.SignedByMajorityOf(held) {
		t.Error("two of three could not remove the third")
	}
	key := f.keys["c"].Public().(ed25519.PublicKey)
	if !held.Lists("c", key) || next.Lists("c", key) || held.Lists("b", key) {
		t.Error("who is listed")
	}
	next.Coordinators[0].Chain = f.certify(seal.RoleCoordinator, "a", f.keys["b"], 2*month)
	if next.SignedByMajorityOf(held) {
		t.Error("a signer with another key counts for the one before")
	}
	next.Coordinators[0].Chain = f.certify(seal.RoleCoordinator, "a", f.keys["a"], 2*month)
	if !next.SignedByMajorityOf(held) {
		t.Error("a signer whose certificate was renewed does not count")
	}
}
