package state_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// maskedAlgorithms maps algorithm names in transcripts to their settings.
var maskedAlgorithms = map[string]string{
	"masked": `{"privacy":{"updates":"masked"}}`,
	"trees":  `{"architecture":{"name":"trees"},"privacy":{"updates":"masked"}}`,
	"fedsgd": `{"strategy":{"name":"fedsgd"},"privacy":{"updates":"masked"}}`,
}

const (
	firstKey   = `key { job: "j" round: 1 attempt: 1 }`
	usualGroup = `groups { threshold: 3 hide_among: 2 colluders: 1 }`
)

// goodMasked holds a valid command for each stage in maskedStages of the transcript "groups".
var (
	maskedStages = []string{"keys", "shares", "input", "collected", "confirm", "unmask"}
	goodMasked   = map[string]string{
		"keys": `fix_groups { ` + firstKey + ` term: 1 blob: @keys unit: 16 group_of: [1,1,1,1,1,2,2,2]
			groups { threshold: 4 hide_among: 2 colluders: 1 } ` + usualGroup + ` }`,
		"shares": `fix_sharers { ` + firstKey + ` term: 1 blob: @shares sharers: [7,0] }`,
		"input": `accept_batch { ` + firstKey + ` batch: @x sum: @y coordinator: "ada" holders: "ada"
			weight: 2 accepted { node: "a" update: @a weight: 1 }
			accepted { node: "b" update: @b weight: 1 } }`,
		"collected": `cut_round { ` + firstKey + ` term: 1 }`,
		"confirm": `charge { ` + firstKey + ` mechanism: "none" term: 1 confirmations: @signatures
			confirmed: $bits(01) }`,
		"unmask": `close_round { ` + firstKey + ` sum: @sum model: @model term: 1 counted: $bits(10)
			evaluations { updates: 3 } }`,
	}
)

func TestEachCommandOfAMaskedRoundHasItsStep(t *testing.T) {
	for _, stage := range maskedStages {
		for _, of := range maskedStages {
			s, e := stateAt(t, "groups", stage)
			e.data = encoded(t, goodMasked[of])
			_, err := e.apply(s)
			switch {
			case of == stage && err != nil, of != stage && err == nil:
				t.Errorf("the command of %q at %q: %v", of, stage, text(err))
			case of != stage && !errors.Is(err, state.ErrStale) && !errors.Is(err, state.ErrTaken) &&
				!errors.Is(err, state.ErrCohort):
				t.Errorf("the command of %q at %q is not stale: %v", of, stage, err)
			}
		}
	}
}

func TestBadCommandsOfMaskedRoundsAreRefusedWhole(t *testing.T) {
	for _, c := range []struct{ stage, old, spoilt, want string }{
		{"keys", "term: 1", "term: 2", "groups are from Raft term 2"},
		{"keys", "blob: @keys", "", "blob: the digest has 0 bytes"},
		{"keys", "unit: 16", "unit: 12", "expected a power of two"},
		{"keys", "unit: 16", "unit: 0", "expected a power of two"},
		{"keys", "unit: 16", "unit: 2097152", "expected a power of two"},
		{"keys", "2,2,2]", "2,2]", "groups are assigned to 7 nodes, but the cohort has 8"},
		{"keys", "2,2,2]", "2,2,3]", "node h is in group 3, but there are only 2"},
		{"keys", "2,2,2]", "2,2,0]", "group 2: the group has 2 members; expected 3 to 64"},
		{"keys", "threshold: 4", "threshold: 3", "threshold is 3; expected between 4 and"},
		{"keys", "threshold: 4", "threshold: 6", "and the group size, 5"},
		{"keys", "4 hide_among: 2", "4 hide_among: 1", "the job requires masked updates (hide_among 2"},
		{"keys", "4 hide_among: 2 colluders: 1", "4 hide_among: 2", "colluders 0), but the job requires"},
		{"keys", "4 hide_among: 2", "4 hide_among: 4", "threshold is 4; expected between 5 and"},
		{"keys", "4 hide_among: 2", "4 hide_among: 4294967295", "their sum must be at most 64"},
		{"shares", "blob: @shares", "", "blob: the digest has 0 bytes"},
		{"shares", "[7,0]", "[7]", "sharers are listed for 1 groups; expected 2"},
		{"shares", "[7,0]", "[23,0]", "sharers that are not among its members"},
		{"shares", "[7,0]", "[7,3]", "group 2 has 2 sharers, but its threshold is 3"},
		{"shares", "[7,0]", "[0,0]", "0 sharers, but the minimum cohort is 3"},
		{"input", `node: "b"`, `node: "e"`, "node e is not in the same group"},
		{"input", `node: "b"`, `node: "h"`, "node h is not in the same group"},
		{"confirm", "confirmations: @signatures", "", "confirmations: the digest has 0 bytes"},
		{"confirm", "$bits(01)", "$bits(011)", "groups is not valid for 2 groups"},
		{"confirm", "$bits(01)", `""`, "groups is not valid for 2 groups"},
		{"confirm", "$bits(01)", "$bits(00)", "0 updates in confirmed groups"},
		{"unmask", "$bits(10)", `""`, "groups is not valid for 2 groups"},
		{"unmask", "$bits(10)", "$bits(00)", "0 updates in counted groups"},
		{"unmask", "updates: 3", "updates: 6", "a round with 6 updates; expected 3"},
	} {
		t.Run(c.want, func(t *testing.T) {
			s, e := stateAt(t, "groups", c.stage)
			e.data = encoded(t, strings.Replace(goodMasked[c.stage], c.old, c.spoilt, 1))
			refused(t, s, e, c.want)
		})
	}
}

func TestASnapshotOfImpossibleGroupsIsRefused(t *testing.T) {
	s, _ := stateAt(t, "groups", "closed")
	body := bodyOf(t, s)
	for _, c := range []struct{ old, spoilt, want string }{
		{`"Members":["a","b"`, `"Members":["b","a"`, "invalid masking group"},
		{`"Size":4`, `"Size":5`, "invalid masking group"},
		{`"Sharers":15`, `"Sharers":31`, "invalid masking group"},
		{`"Sharers":15`, `"Sharers":14`, "invalid masking group"},
		{`"c","d"],"Size"`, `"c","x"],"Size"`, "contain nodes outside the cohort"},
		{`"Sharers":15,"Survivors":7`, `"Sharers":15,"Survivors":14`,
			"do not match the accepted updates"},
		{`"Counted":true`, `"Counted":false`, "the round's count is 3, but it has 6 accepted updates"},
		{`"Unjudged"`, `"Fixed":[[]],"Unjudged"`, "fixed set 1"},
	} {
		_, err := state.Decode(framed(strings.Replace(body, c.old, c.spoilt, 1)))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.spoilt, err, c.want)
		}
	}
}

// fleet runs the job j on the nodes a to h. In the arguments of its methods, each letter is a node
// and spaces separate groups. Its audit log is verified at the end of the test.
type fleet struct {
	*testing.T
	telling
	voter string
}

// given provides a starting model and statistics, so that a job skips its statistics round.
const given = `start_model: @model-0 start_statistics: @statistics `

func newFleet(t *testing.T, algorithm, settings string) *fleet {
	s, e := stateAt(t, "groups", "enrolled")
	f := &fleet{t, telling{e, s}, "ada"}
	f.tell(`submit_job { spec { name: "j" model: "m" minimum_cohort: 3 protocol: 3 algorithm: %q %s }
		prices {} by: "otto" time_ms: 1 }`, algorithm, settings)
	t.Cleanup(func() {
		if err := (&founders{root: theRoot()}).audit(f.before.Log); err != nil {
			t.Errorf("the records are no lawful history: %v", err)
		}
		restore(t, snap(t, f.before))
	})
	return f
}

func (f *fleet) job() *state.Job { return f.before.Jobs["j"] }

func (f *fleet) apply(data []byte) (err error) {
	f.before, err = state.Apply(f.before, f.index, f.term, data)
	f.index++
	return err
}

// try applies a command. KEY is replaced by the key and term of the job's last round, and ONLY by
// just the key.
func (f *fleet) try(format string, args ...any) error {
	f.Helper()
	text := fmt.Sprintf(format, args...)
	if r := f.job().Current(); r != nil {
		key := fmt.Sprintf(`key { job: "j" round: %d attempt: %d }`, r.Number, r.Attempt)
		text = strings.NewReplacer("KEY", key+" term: 1", "ONLY", key).Replace(text)
	}
	return f.apply(encoded(f, f.privacy(f.restored(text))))
}

func (f *fleet) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fleet) tell(format string, args ...any) { f.Helper(); f.must(f.try(format, args...)) }

func (f *fleet) refuses(err error, want string) {
	f.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		f.Fatalf("%s, want a refusal with %q", text(err), want)
	}
}

// wantNext checks the number and attempt of the job's next round. Pass "none" to expect no further
// round.
func (f *fleet) wantNext(want string) {
	f.Helper()
	got := "none"
	if key, _, ok := f.job().Next(f.job().MustSpec()); ok {
		got = fmt.Sprintf("%d.%d", key.Round, key.Attempt)
	}
	if got != want {
		f.Fatalf("the next round is %s, want %s; the job is %s: %s", got, want, f.job().State,
			f.job().Reason)
	}
}

func (f *fleet) wantEnd(end, reason string) {
	f.Helper()
	if j := f.job(); j.State != end || !strings.Contains(j.Reason, reason) {
		f.Fatalf("the job is %s: %s; want %s: %s", j.State, j.Reason, end, reason)
	}
}

// open opens the next round.
func (f *fleet) open(available string) error {
	j := f.job()
	key, kind, ok := j.Next(j.MustSpec())
	if !ok {
		return errors.New("no next round")
	}
	var present []bool
	for _, node := range f.before.NodeNames() {
		present = append(present, strings.Contains(available, node))
	}
	c := &choirv1.OpenRound{Key: key, Kind: kind, Seed: f.index, Roster: f.before.Roster, Term: 1,
		Available: state.Bitmap(present), TimeMs: 5000}
	if protocol.RoundProtocols.In(f.before.Speaks()) {
		c.NodeProtocol = f.before.Speaks()
	}
	switch kind {
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		c.Model = j.Model[:]
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		c.Candidates = [][]byte{j.Model[:]}
	}
	data, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_OpenRound{OpenRound: c}})
	f.must(err)
	return f.apply(data)
}

func (f *fleet) group(groups string) error {
	f.Helper()
	text := ""
	for _, node := range f.job().Current().Cohort {
		text += fmt.Sprintf("group_of: %d ", 1+slices.IndexFunc(strings.Fields(groups),
			func(g string) bool { return strings.Contains(g, node) }))
	}
	for g := range strings.FieldsSeq(groups) {
		text += fmt.Sprintf("groups { threshold: %d hide_among: 2 colluders: 1 } ", (len(g)+1)/2+1)
	}
	return f.try(`fix_groups { KEY blob: @keys unit: 16 %s }`, text)
}

func (f *fleet) share(sharers string) error {
	f.Helper()
	text := ""
	for _, g := range f.job().Current().Masks.Groups {
		set := 0
		for i, node := range g.Members {
			if strings.Contains(sharers, node) {
				set |= 1 << i
			}
		}
		text += fmt.Sprintf("sharers: %d ", set)
	}
	return f.try(`fix_sharers { KEY blob: @shares %s }`, text)
}

// send accepts one batch. Each update has the weight 10.
func (f *fleet) send(nodes string) error {
	f.Helper()
	text := ""
	for _, node := range nodes {
		text += fmt.Sprintf(`accepted { node: "%c" update: @%c-%d weight: 10 } `, node, node, f.index)
	}
	return f.try(`accept_batch { ONLY batch: @b%d sum: @sum coordinator: %q holders: %[2]q
		weight: %d %s }`, f.index, f.voter, 10*len(nodes), text)
}

// collect runs a round until the survivors' updates are accepted.
func (f *fleet) collect(groups, survivors string) {
	f.Helper()
	f.must(f.open(groups))
	f.must(f.group(groups))
	f.must(f.share(groups))
	for batch := range strings.FieldsSeq(survivors) {
		f.must(f.send(batch))
	}
}

func (f *fleet) confirm(bits string) error {
	f.Helper()
	return f.try(`charge { KEY mechanism: "none" confirmations: @signatures confirmed: $bits(%s) }`,
		bits)
}

// charge runs a round until all its groups are charged.
func (f *fleet) charge(groups, survivors string) {
	f.Helper()
	f.collect(groups, survivors)
	f.tell(`cut_round { KEY }`)
	f.must(f.confirm(strings.Repeat("1", len(strings.Fields(groups)))))
}

// close closes the round, counting the groups selected by bits, each with three survivors. A larger
// value of good gives a better evaluation.
func (f *fleet) close(bits string, good int) error {
	f.Helper()
	results := fmt.Sprintf("evaluations { updates: %d }", 3*strings.Count(bits, "1"))
	if good > 0 {
		results = fmt.Sprintf("%s $eval(3; 700×%d 200×10; 300×40) }", results[:len(results)-1], good)
	}
	switch r := f.job().Current(); r.Kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		results = "model: @model-0 statistics: @statistics"
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		results += fmt.Sprintf(" model: @model-%d", r.Number)
	}
	return f.try(`close_round { KEY sum: @total counted: $bits(%s) %s }`, bits, results)
}

// round runs a whole round with the nodes a, b and c.
func (f *fleet) round(good int) { f.Helper(); f.charge("abc", "abc"); f.must(f.close("1", good)) }

func (f *fleet) abandon(flags string) error {
	f.Helper()
	return f.try(`abandon_round { KEY reason: "lost" %s }`, flags)
}

func (f *fleet) void() { f.Helper(); f.charge("abc", "abc"); f.must(f.abandon("")) }

func (f *fleet) control(action string, rounds int) error {
	f.Helper()
	return f.try(`control_job { job: "j" action: %q rounds: %d }`, action, rounds)
}

func (f *fleet) restoreCluster() {
	f.Helper()
	f.index, f.voter = audit.EntryOf(1), "dora"
	f.tell(`restore_cluster { record: $restored(1; dora) }`)
}

// publish releases the model of a round, evaluated on the public set.
func (f *fleet) publish(round int) error {
	f.Helper()
	served := ""
	if !f.job().Served.IsZero() {
		served = "served { $eval(0; 700×1 200×10; 300×40) }"
	}
	return f.try(`publish_release { job: "j" round: %d term: 1 validation: @set time_ms: 9000 %s
		variants { name: "float32" blob: @model-%[1]d bytes: 9
		evaluation { $eval(0; 700×30; 300×40) } } }`,
		round, served)
}

func TestAMaskedRoundCountsOnlyItsUnmaskedGroups(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 20")
	f.collect("abcd efgh", "ab ef")
	f.refuses(f.try(`cut_round { KEY }`), "0 updates in groups that can be unmasked")
	f.must(f.send("c"))
	f.tell(`cut_round { KEY }`)
	f.refuses(f.confirm("11"), "group 2 cannot be unmasked")
	f.must(f.confirm("10"))
	f.refuses(f.confirm("10"), "out of date")
	f.refuses(f.close("11", 0), "group 2 was not confirmed")
	f.must(f.close("10", 0))
	r := f.job().Current()
	if r.Count != 3 || r.Weight != 30 || len(r.Accepted) != 5 {
		t.Errorf("%d updates of weight %d count, and %d are accepted",
			r.Count, r.Weight, len(r.Accepted))
	}
	for name, n := range f.before.Nodes {
		if want := name <= "c"; r.Counts(name) != want || (n.Spent == 1) != want || n.Reserved != 0 {
			t.Errorf("node %s: counted %v, budget %+v", name, r.Counts(name), n)
		}
	}
	for range state.KeepRounds + 1 {
		f.round(0)
	}
	old := f.job().Closed(1).Masks
	want := state.Totals{Groups: 2, GroupsCounted: 1, Members: 8, Sharers: 8, Survivors: 5, Viable: 3,
		Confirmed: 3, Counted: 3}
	if old.Totals() != want || old.Groups[0].Members != nil || r.Masks.Groups[0].Members == nil {
		t.Errorf("an old round has %+v, want only its counts %+v", old, want)
	}
}

func TestOverSelectionEndsWhenGroupsAreFixed(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 1 goal: 3 over_selection_percent: 200")
	wanted := func(want string) {
		t.Helper()
		names := slices.DeleteFunc(f.before.NodeNames(),
			func(n string) bool { return !f.job().Current().Wants(n) })
		if got := strings.Join(names, ""); got != want {
			t.Errorf("the round wants %s, not %s", got, want)
		}
	}
	f.must(f.open("abcdefg"))
	wanted("abcdefg")
	f.must(f.group("abcdef"))
	wanted("abcdef")
	f.must(f.share("abcde"))
	wanted("abcde")
	f.refuses(f.send("f"), "node f is not in the same group")
	for _, node := range "abcde" {
		if f.job().Current().Full() {
			t.Fatalf("the round is full before sharer %c", node)
		}
		f.must(f.send(string(node)))
	}
	if !f.job().Current().Full() {
		t.Error("the round has all sharers and is not full")
	}
}

func TestMaskedJobsInviteWhatOneCommandCanGroup(t *testing.T) {
	spec := &choirv1.JobSpec{Algorithm: []byte(maskedAlgorithms["masked"])}
	c := &choirv1.FixGroups{Key: &choirv1.RoundKey{Job: strings.Repeat("j", 63)}, Blob: digestOf("")}
	for i := range uint32(state.Invite(spec)) {
		c.GroupOf = append(c.GroupOf, i/8+1)
		if i%8 == 0 { // far smaller groups than usual
			c.Groups = append(c.Groups, &choirv1.GroupTerms{Threshold: 5, HideAmong: 2, Colluders: 1})
		}
	}
	_, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_FixGroups{FixGroups: c}})
	spec.Goal = 1 << 16
	if err != nil || state.Invite(spec) != 16384 {
		t.Errorf("%d invited: %v", state.Invite(spec), err)
	}
}

func TestPlainAndMaskedRoundsTakeOnlyTheirOwnCommands(t *testing.T) {
	f := newFleet(t, "{}", `examples { input: 2 outputs: 1 } publish: "none" rounds: 1`)
	f.tell(`open_round { %s kind: ROUND_KIND_TRAIN roster: 8 available: $bits(11111111) term: 1
		model: @model-0 }`, firstKey)
	f.refuses(f.group("abc"), "groups are not allowed in an unmasked round")
	f.refuses(f.try(`record_incident { ONLY node: "a" reason: "wrong-share" }`), "in no group")
	f.must(f.send("abc"))
	f.tell(`cut_round { KEY }`)
	f.refuses(f.confirm("1"), "confirmations are not allowed in an unmasked round")
	f.tell(`charge { KEY mechanism: "none" }`)
	f.refuses(f.close("1", 0), "groups are not allowed in an unmasked round")
	f.refuses(f.try(`submit_job { spec { name: "k" model: "m" minimum_cohort: 3 protocol: 3
		algorithm: "masked" } time_ms: 1 }`), "uses secure aggregation, but has no terms")

	f = newFleet(t, "masked", "")
	f.must(f.open("abcd"))
	f.refuses(f.send("abc"), "is at STEP_KEYS")
	f.tell(`revoke_node { name: "d" }`)
	f.refuses(f.group("abcd"), "node d of group 1 was revoked")
}

func TestIncidentsOfMaskedRounds(t *testing.T) {
	f := newFleet(t, "masked", "")
	f.collect("abc def", "abc def")
	incident := func(node, reason string) error {
		return f.try(`record_incident { ONLY node: %q reason: %q }`, node, reason)
	}
	f.refuses(incident("d", audit.ReasonGroupSum), "not being unmasked")
	f.tell(`cut_round { KEY }`)
	f.must(f.confirm("11"))
	before := f.before.Log.Size()
	for _, c := range []string{"a box-sender", "b box-recipient", "a wrong-share", "a shape",
		"c wrong-dealer", "d group-sum", "e group-sum"} {
		f.must(incident(c[:1], c[2:]))
	}
	got := ""
	for i := before; i < f.before.Log.Size(); i++ {
		r, _ := audit.Decode(f.before.Log.Record(i))
		got += r.(*audit.Incident).Node + " " + r.(*audit.Incident).Reason + "; "
	}
	want := "a box-sender; b box-recipient; a wrong-share; c wrong-dealer; group 2 group-sum; "
	if got != want || f.job().Current().Refused != 3 {
		t.Errorf("recorded %s of %d nodes, want %s", got, f.job().Current().Refused, want)
	}
	f.refuses(f.close("11", 0), "its sum failed the integrity check")
	f.must(f.close("10", 0))
}
