package state_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// good holds commands that are accepted at a stage of the transcript "job". Each case in the tables
// below corrupts one of their fields.
var good = map[string]struct{ stage, command string }{
	"token": {"submitted",
		`create_token { id: "t9" secret_hash: @secret expires_ms: 9000 role: "node" labels { key: "site" value: "quay" } }`},
	"epoch": {"submitted",
		`announce_epoch { key { coordinator: "bob" epoch: 2 recipient: "age1bob2" signature: "signed" } }`},
	"enrol": {"submitted",
		`enrol { token_id: "t5" secret_hash: @secret-5 name: "quay" public_key: @key-quay time_ms: 2000 }`},
	"open": {"statistics closed",
		`open_round { key { job: "purchase" round: 1 attempt: 1 } kind: ROUND_KIND_TRAIN seed: 7 roster: 4 available: $bits(1111) term: 1 model: @model-0 }`},
	"evaluate": {"second training", `open_round { key { job: "purchase" round: 3 attempt: 1 } kind: ROUND_KIND_EVALUATE seed: 7 roster: 4 available: $bits(1111) term: 2
		candidates: @model-2 candidates: @int8 }`},
	"accept": {"training open", `accept_batch { key { job: "purchase" round: 1 attempt: 1 } batch: @b1 sum: @sum coordinator: "ada" weight: 30 holders: "ada" holders: "bob"
		accepted { node: "east" update: @east weight: 10 } accepted { node: "west" update: @west weight: 20 } }`},
	"cut": {"training collected",
		`cut_round { key { job: "purchase" round: 1 attempt: 1 } term: 1 }`},
	"charge": {"training cut",
		`charge { key { job: "purchase" round: 1 attempt: 1 } mechanism: "none" term: 1 }`},
	"found": {"statistics charged",
		`close_round { key { job: "purchase" attempt: 1 } sum: @sum-b0 model: @model statistics: @statistics term: 1 }`},
	"close": {"training charged",
		`close_round { key { job: "purchase" round: 1 attempt: 1 } sum: @sum model: @model-1 term: 1 evaluations { $eval(3; 700×30; 300×40) } }`},
	"measure": {"evaluation charged",
		`close_round { key { job: "purchase" round: 3 attempt: 1 } sum: @sum term: 2 ` + strings.Repeat(`evaluations { $eval(3; 700×30; 300×40) }`, 4) + `}`},
	"abandon": {"training open",
		`abandon_round { key { job: "purchase" round: 1 attempt: 1 } reason: "too few" term: 1 }`},
	"incident": {"training open",
		`record_incident { key { job: "purchase" round: 1 attempt: 1 } node: "east" reason: "equivocation" first: @one second: @other }`},
	"publish": {"evaluation closed", `publish_release { job: "purchase" round: 2 evaluation { job: "purchase" round: 3 attempt: 1 } term: 2
		variants { name: "float32" blob: @model-2 bytes: 4000 } variants { name: "int8" blob: @int8 bytes: 1000 }
		variants { name: "student" blob: @student bytes: 2000 } variants { name: "student-int8" blob: @student-int8 bytes: 500 } }`},
	"end": {"submitted", `end_job { job: "purchase" state: "failed" reason: "nobody came" term: 1 }`},
}

func TestGoodCommandsAreAccepted(t *testing.T) {
	for name, g := range good {
		s, e := goodState(t, g.stage)
		e.data = encoded(t, g.command)
		if _, err := e.apply(s); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// goodState returns the state at a stage, with an unused token added.
func goodState(t testing.TB, stage string) (*state.State, entry) {
	s, e := stateAt(t, "job", stage)
	e.data = encoded(t,
		`create_token { id: "t5" secret_hash: @secret-5 expires_ms: 9000 role: "node" }`)
	s, err := e.apply(s)
	if err != nil {
		t.Fatal(err)
	}
	e.index++
	return s, e
}

func TestBadCommandsAreRefusedWhole(t *testing.T) {
	long := strings.Repeat("x", 5000)
	key := `key { job: "purchase" round: 1 attempt: 1 }`
	for _, c := range []struct {
		good, old, spoilt string // in the command named good, replace old with spoilt
		want              string
		is                error // the sentinel error that callers check for
	}{
		{"token", `id: "t9"`, ``, `token name ""`, nil},
		{"token", `id: "t9"`, `id: "T 9"`, `token name "T 9"`, nil},
		{"token", `id: "t9"`, `id: "t1"`, `token t1 already exists`, state.ErrExists},
		{"token", `@secret`, `"short"`, `secret_hash: the digest has 5 bytes; expected 32`,
			state.ErrFormat},
		{"token", `9000`, `-1`, `time -1 ms is not after 1970`, state.ErrFormat},
		{"token", `role: "node"`, `role: "operator"`, `token for role "operator"`, nil},
		{"token", `key: "site"`, `key: ""`, `label has 0 bytes`, state.ErrFormat},
		{"token", `value: "quay"`, `value: "` + long + `"`, `label site has 5000 bytes`, state.ErrFormat},

		{"epoch", `key { coordinator: "bob" epoch: 2 recipient: "age1bob2" signature: "signed" }`, ``,
			`coordinator "" is not a voter`, nil},
		{"epoch", `"bob"`, `"eve"`, `coordinator "eve" is not a voter`, nil},
		{"epoch", `epoch: 2`, ``, `epoch 0 of bob is not later than its current epoch 1`, nil},
		{"epoch", `recipient: "age1bob2"`, ``, `recipient has 0 bytes`, state.ErrFormat},
		{"epoch", `age1bob2`, long, `recipient has 5000 bytes`, state.ErrFormat},
		{"epoch", `"signed"`, `"` + long + `"`, `a 5000-byte signature`, state.ErrFormat},
		{"epoch", `epoch: 2`, `epoch: 2 chain: "certificate"`, `1 certificates`, state.ErrFormat},

		{"enrol", `"t5"`, `"t6"`, `the token is unknown`, state.ErrToken},
		{"enrol", `"t5"`, `""`, `the token is unknown`, state.ErrToken},
		{"enrol", `@secret-5`, `""`, `the token's secret is wrong`, state.ErrToken},
		{"enrol", `"quay"`, `""`, `node name ""`, nil},
		{"enrol", `"quay"`, `"../quay"`, `node name "../quay"`, nil},
		{"enrol", `"quay"`, `"` + long[:64] + `"`, `expected 1 to 63 characters from`, nil},
		{"enrol", `"quay"`, `"east"`, `node east already exists`, state.ErrExists},
		{"enrol", `@key-quay`, `"short"`, `public key has 5 bytes`, state.ErrFormat},
		{"enrol", `2000`, `0`, `time 0 ms`, state.ErrFormat},
		{"enrol", `2000`, `9001`, `the token has expired`, state.ErrToken},

		{"open", key, ``, `job "" does not exist`, nil},
		{"open", `"purchase"`, `"sale"`, `job "sale" does not exist`, nil},
		{"open", `round: 1`, `round: 0`, `open round 0`, state.ErrStale},
		{"open", `round: 1`, `round: 2`, `open round 2`, state.ErrStale},
		{"open", `attempt: 1`, `attempt: 0`, `attempt 0`, state.ErrStale},
		{"open", `attempt: 1`, `attempt: 2`, `attempt 2`, state.ErrStale},
		{"open", `TRAIN`, `STATISTICS`, `open round 1`, state.ErrStale},
		{"open", `TRAIN`, `UNSPECIFIED`, `open round 1`, state.ErrStale},
		{"open", `kind: ROUND_KIND_TRAIN`, `kind: 9`, `open round 1`, state.ErrStale},
		{"open", `roster: 4`, `roster: 5`, `open round 1`, state.ErrStale},
		{"open", `term: 1`, `term: 2`, `Raft term 2, because the current term is 1`, state.ErrStale},
		{"open", `$bits(1111)`, `""`, `bitmap has 0 bytes, which is not valid for 4 nodes`,
			state.ErrFormat},
		{"open", `$bits(1111)`, `$bits(111100000)`, `bitmap has 2 bytes`, state.ErrFormat},
		{"open", `$bits(1111)`, `$bits(11111)`, `bitmap has 1 bytes`, state.ErrFormat},
		{"open", `$bits(1111)`, `$bits(1000)`,
			`available nodes with budget left is 1, but the minimum cohort is 2`,
			state.ErrCohort},
		{"open", `model: @model-0`, ``, `a ROUND_KIND_TRAIN round cannot have model 0000`,
			state.ErrFormat},
		{"open", `@model-0`, `"m"`, `model: the digest has 1 bytes`, state.ErrFormat},
		{"open", `@model-0`, quoted(make([]byte, 32)), `model: the digest must not be all zeros`,
			state.ErrFormat},
		{"open", `@model-0`, `@model-9`, `the proposed model differs`, state.ErrStale},
		{"open", `@model-0`, `@model-0 candidates: @int8`, `and 1 candidates`, state.ErrFormat},
		{"open", `@model-0`, `@model-0 noise_seed: @seed`,
			`a noise seed, but no privacy mechanism uses one`,
			state.ErrFormat},
		{"evaluate", `candidates: @model-2 candidates: @int8`, ``, `0 candidates`, state.ErrFormat},
		{"evaluate", `candidates: @model-2`, `candidates: @student`,
			`the proposed model differs`,
			state.ErrStale},
		{"evaluate", `@int8`, `@model-2`, `is listed twice`, state.ErrFormat},
		{"evaluate", `@int8`, `"c"`, `candidates: the digest has 1 bytes`, state.ErrFormat},
		{"evaluate", `candidates: @int8`, candidates(8), `9 candidates`, state.ErrFormat},

		{"accept", key, ``, `job "" does not exist`, nil},
		{"accept", `round: 1`, `round: 0`, `round 0 attempt 1`, state.ErrStale},
		{"accept", `round: 1`, `round: 2`, `round 2 attempt 1`, state.ErrStale},
		{"accept", `attempt: 1`, `attempt: 0`, `round 1 attempt 0`, state.ErrStale},
		{"accept", `@b1`, `""`, `batch: the digest has 0 bytes`, state.ErrFormat},
		{"accept", `@b1`, quoted(make([]byte, 32)), `batch: the digest must not be all zeros`,
			state.ErrFormat},
		{"accept", `@sum`, `"sum"`, `sum: the digest has 3 bytes`, state.ErrFormat},
		{"accept", `@east`, `"update"`, `update of node east: the digest has 6 bytes`, state.ErrFormat},
		{"accept", `accepted { node: "east" update: @east weight: 10 } accepted { node: ` +
			`"west" update: @west weight: 20 }`, ``, `has 0 updates`, state.ErrFormat},
		{"accept", `"east"`, `""`, `node  is not in the cohort`, nil},
		{"accept", `"west"`, `"zoe"`, `node zoe is not in the cohort`, nil},
		// Node south is enrolled but was not invited.
		{"accept", `accepted { node: "west"`, `accepted { node: "south"`,
			`node south is not in the cohort`, nil},
		{"accept", `"east"`, `"west"`, `nodes are not sorted by name`, state.ErrFormat},
		{"accept", `"east"`, `"zoe"`, `nodes are not sorted by name`, state.ErrFormat},
		{"accept", `@west`, `@east`, `the update of node west is identical to another node`,
			state.ErrFormat},
		{"accept", `weight: 30`, `weight: 31`,
			`declares weight 31, but has 2 updates with total weight 30`,
			state.ErrFormat},
		{"accept", `weight: 30`, `weight: -30`, `declares weight -30`, state.ErrFormat},
		{"accept", `weight: 10 } accepted { node: "west" update: @west weight: 20`,
			`weight: 0 } accepted { node: "west" update: @west weight: 30`,
			`node east has weight 0; expected 1 to 1000`, nil},
		{"accept", `weight: 10 } accepted { node: "west" update: @west weight: 20`,
			`weight: -5 } accepted { node: "west" update: @west weight: 35`, `node east has weight -5`, nil},
		{"accept", `weight: 30 holders: "ada" holders: "bob"
		accepted { node: "east" update: @east weight: 10`, `weight: 1021 holders: "ada" holders: "bob"
		accepted { node: "east" update: @east weight: 1001`, `east has weight 1001; expected 1 to 1000`, nil},
		{"accept", `coordinator: "ada"`, `coordinator: "cyd"`, `batch from cyd is stored on 2 voters`,
			nil},
		{"accept", `coordinator: "ada"`, ``, `batch from  is stored on 2 voters`, nil},
		{"accept", `holders: "bob"`, ``, `stored on 1 voters`, nil},
		{"accept", `holders: "bob"`, `holders: "ada"`, `stored on 1 voters`, nil},
		{"accept", `holders: "bob"`, `holders: "eve"`, `stored on 1 voters`, nil},

		{"cut", key, ``, `job "" does not exist`, nil},
		{"cut", `round: 1`, `round: 2`, `round 2 attempt 1`, state.ErrStale},
		{"cut", `term: 1`, `term: 2`, `stop collecting updates in Raft term 2`, state.ErrStale},
		{"charge", key, ``, `job "" does not exist`, nil},
		{"charge", `attempt: 1`, `attempt: 2`, `round 1 attempt 2`, state.ErrStale},
		{"charge", `term: 1`, `term: 2`, `charge a round to the budgets in Raft term 2`,
			state.ErrStale},
		{"charge", `"none"`, `"gaussian"`, `mechanism is "gaussian"; expected none`, state.ErrFormat},
		{"charge", `"none"`, `""`, `mechanism is ""; expected none`, state.ErrFormat},

		{"found", `@sum-b0`, `@sum`, `differs from the sum of the round's only batch`, state.ErrFormat},
		{"found", `model: @model`, ``, `a ROUND_KIND_STATISTICS round cannot close with`,
			state.ErrFormat},
		{"found", `statistics: @statistics`, ``, `a ROUND_KIND_STATISTICS round cannot close with`,
			state.ErrFormat},
		{"found", `@statistics`, `"s"`, `statistics: the digest has 1 bytes`, state.ErrFormat},
		{"found", `term: 1`, `term: 1 evaluations { $eval(3; 700×1; 300×1) }`,
			`1 evaluations; expected 0`,
			state.ErrFormat},
		{"close", key, ``, `job "" does not exist`, nil},
		{"close", `round: 1`, `round: 2`, `round 2 attempt 1`, state.ErrStale},
		{"close", `term: 1`, `term: 2`, `close a round in Raft term 2, because the round was planned`,
			state.ErrStale},
		{"close", `sum: @sum`, ``, `sum: the digest has 0 bytes`, state.ErrFormat},
		{"close", `model: @model-1`, ``, `a ROUND_KIND_TRAIN round cannot close with`, state.ErrFormat},
		{"close", `@model-1`, `"m"`, `model: the digest has 1 bytes`, state.ErrFormat},
		{"close", `@model-1`, `@model-1 statistics: @statistics`,
			`a ROUND_KIND_TRAIN round cannot close with`,
			state.ErrFormat},
		{"close", `evaluations { $eval(3; 700×30; 300×40) }`, ``, `0 evaluations; expected 1`,
			state.ErrFormat},
		{"close", `$eval(3`, `$eval(2`, `evaluation covers 2 nodes; expected 3`, state.ErrFormat},
		{"close", `$eval(3; 700×30; 300×40)`, `nodes: 3 examples: 70 correct: 70`,
			`histograms have 0 and 0 bins`, state.ErrFormat},
		{"close", `$eval(3; 700×30; 300×40)`, `nodes: 3 examples: 1 correct: 2`,
			`2 correct of 1 examples`, state.ErrFormat},
		{"close", `$eval(3; 700×30; 300×40)`, `nodes: 3 examples: -1`, `examples is -1`, state.ErrFormat},
		{"close", `$eval(3; 700×30; 300×40)`, `nodes: 3 examples: 1 loss: -1`, `loss sum -1`,
			state.ErrFormat},
		{"close", `$eval(3; 700×30; 300×40)`, `nodes: 3 examples: 1 loss: 67108865`, `loss sum 67108865`,
			state.ErrFormat},
		{"close", `$eval(3; 700×30; 300×40)`, `$eval(3; 700×3145728; 300×1)`,
			`the number of examples is 3145729; expected`, state.ErrFormat},
		{"close", `300×40`, `300×40 200×-1`, `bin 200`, state.ErrFormat},
		{"close", `evaluations {`, `evaluations { auc_millionths: 1000000`, `must not include an AUC`,
			state.ErrFormat},
		{"measure", `sum: @sum`, `sum: @sum model: @model`,
			`a ROUND_KIND_EVALUATE round cannot close with`,
			state.ErrFormat},
		{"measure", `evaluations { $eval(3; 700×30; 300×40) }}`, `}`, `3 evaluations; expected 4`,
			state.ErrFormat},

		{"abandon", key, ``, `job "" does not exist`, nil},
		{"abandon", `round: 1`, `round: 2`, `round 2 attempt 1`, state.ErrStale},
		{"abandon", `term: 1`, `term: 2`, `abandon a round in Raft term 2, because the round was planned`,
			state.ErrStale},
		{"abandon", `"too few"`, `""`, `reason has 0 bytes; expected 1 to 4096`, state.ErrFormat},
		{"abandon", `too few`, long, `reason has 5000 bytes`, state.ErrFormat},

		{"incident", key, ``, `job "" does not exist`, nil},
		{"incident", `round: 1`, `round: 0`, `round 0 attempt 1`, state.ErrStale},
		{"incident", `"east"`, `"zoe"`, `incident for node "zoe"`, nil},
		{"incident", `"east"`, `"south"`, `incident for node "south", which is not in the cohort`, nil},
		{"incident", `"equivocation"`, `"rudeness"`, `incident reason "rudeness"`, state.ErrFormat},
		{"incident", `"equivocation"`, `"token-reuse"`, `incident reason "token-reuse"`, state.ErrFormat},
		{"incident", `"equivocation"`, `"shape"`, `shape must not include update digests`,
			state.ErrFormat},
		{"incident", `second: @other`, ``, `update: the digest has 0 bytes`, state.ErrFormat},
		{"incident", `@one`, `"one"`, `update: the digest has 3 bytes`, state.ErrFormat},
		{"incident", `@other`, `@one`, `must include two different update digests`,
			state.ErrFormat},

		{"publish", `job: "purchase" round: 2`, `round: 2`, `job "" does not exist`, nil},
		{"publish", `round: 2`, `round: 1`, `publish round 1`, state.ErrStale},
		{"publish", `term: 2`, `term: 1`, `in term 1`, state.ErrStale},
		{"publish", `evaluation { job: "purchase" round: 3 attempt: 1 }`, ``,
			`these variants were not evaluated in an evaluation round`, state.ErrStale},
		{"publish", `evaluation { job: "purchase"`, `evaluation { job: "sale"`,
			`not evaluated in an evaluation round`,
			state.ErrStale},
		{"publish", `round: 3`, `round: 2`, `not evaluated in an evaluation round`, state.ErrStale},
		{"publish", `attempt: 1`, `attempt: 2`, `not evaluated in an evaluation round`, state.ErrStale},
		{"publish", `term: 2`, `term: 2 validation: @set`, `not evaluated on the job's public set`,
			state.ErrFormat},
		{"publish", `variants { name: "student-int8" blob: @student-int8 bytes: 500 }`, ``,
			`these variants were not evaluated in an evaluation round`, state.ErrStale},
		{"publish", `@int8`, `@other`, `variant int8 differs from the one that round 3 evaluated`,
			state.ErrStale},
		{"publish", `@int8`, `"blob"`, `variant int8 differs from the one that round 3 evaluated`,
			state.ErrStale},
		{"publish", `bytes: 1000`, `bytes: 1000 evaluation { nodes: 3 }`,
			`variant int8 differs from the one that round 3 evaluated`, state.ErrStale},
		{"publish", `@model-2`, `@model-1`, `must be the float32 model of round 2`, state.ErrFormat},
		{"publish", `"float32"`, `"float64"`, `first variant of a release must be float32`,
			state.ErrFormat},
		{"publish", `name: "student" `, `name: "teacher" `, `variant "teacher"`, state.ErrFormat},
		{"publish", `name: "student" `, `name: "int8" `, `variant int8 is listed twice`, state.ErrFormat},
		{"publish", `bytes: 1000`, ``, `variant int8 has a size of 0 bytes`, state.ErrFormat},
		{"publish", `bytes: 1000`, `bytes: 1000 published: true`,
			`variant int8 must leave the published and reason fields empty`, state.ErrFormat},
		{"publish", `bytes: 2000`, `bytes: 2000 reason: "too slow"`,
			`variant student must leave the published and reason fields empty`, state.ErrFormat},

		{"end", `job: "purchase"`, ``, `job "" does not exist`, nil},
		{"end", `"failed"`, `"running"`, `cannot be ended with state "running"`, state.ErrFormat},
		{"end", `"failed"`, `""`, `cannot be ended with state ""`, state.ErrFormat},
		{"end", `"nobody came"`, `""`, `reason has 0 bytes`, state.ErrFormat},
		{"end", `nobody came`, long, `reason has 5000 bytes`, state.ErrFormat},
		{"end", `term: 1`, `term: 2`, `end job purchase in term 2`, state.ErrStale},
	} {
		t.Run(fmt.Sprintf("%s %.40s", c.good, c.want), func(t *testing.T) {
			g := good[c.good]
			i := strings.LastIndex(g.command, c.old)
			if c.good != "measure" { // "measure" repeats the text, so use its last occurrence
				i = strings.Index(g.command, c.old)
			}
			if i < 0 {
				t.Fatalf("%q is not in the good command", c.old)
			}
			s, e := goodState(t, g.stage)
			e.data = encoded(t, g.command[:i]+c.spoilt+g.command[i+len(c.old):])
			if err := refused(t, s, e, c.want); c.is != nil && !errors.Is(err, c.is) {
				t.Errorf("%v is not %v", err, c.is)
			}
		})
	}
}

func candidates(n int) (text string) {
	for i := range n {
		text += fmt.Sprintf(" candidates: @c%d", i)
	}
	return text
}

func TestStepsOutOfOrderAreStale(t *testing.T) {
	for stage, commands := range map[string][]string{
		"submitted":          {"cut", "charge", "close", "accept", "abandon", "incident", "publish"},
		"training open":      {"open", "charge", "close", "publish", "end"},
		"training cut":       {"open", "cut", "close", "accept", "publish", "end"},
		"training charged":   {"open", "cut", "charge", "accept", "publish", "end"},
		"training closed":    {"open", "cut", "charge", "close", "accept", "abandon", "publish"},
		"evaluation charged": {"open", "evaluate", "publish", "end"},
		"released":           {"open", "evaluate", "publish", "end", "measure"},
	} {
		for _, name := range commands {
			t.Run(name+" when "+stage, func(t *testing.T) {
				s, e := stateAt(t, "job", stage)
				e.data = encoded(t, strings.Replace(good[name].command, "@b1", "@b9", 1))
				if err := refused(t, s, e, ""); !errors.Is(err, state.ErrStale) {
					t.Errorf("%v is not ErrStale", err)
				}
			})
		}
	}
}

func TestAnAbandonedEvaluationPublishesNothing(t *testing.T) {
	s, e := stateAt(t, "job", "evaluation open")
	e.data = encoded(t,
		`abandon_round { key { job: "purchase" round: 3 attempt: 1 } reason: "too few" term: 2 }`)
	s, err := e.apply(s)
	if err != nil {
		t.Fatal(err)
	}
	e.index++
	e.data = encoded(t, good["publish"].command)
	refused(t, s, e, "these variants were not evaluated in an evaluation round")
}

func TestBadFoundations(t *testing.T) {
	const g = `genesis { cluster: "shop" root: "root" time_ms: 1 coordinators { name: "ada" address: "a:1" chain: "ada's" } coordinators { name: "bob" address: "b:1" chain: "bob's" } }`
	for _, c := range []struct{ old, spoilt, want string }{
		{`cluster: "shop"`, ``, `federation name ""`},
		{`"shop"`, `"My Shop"`, `federation name "My Shop"`},
		{`root: "root"`, ``, `requires a root certificate and at least one coordinator`},
		{`time_ms: 1`, ``, `time 0 ms`},
		{`name: "ada"`, ``, `coordinator name ""`},
		{`name: "bob"`, `name: "Bob"`, `coordinator name "Bob"`},
		{`name: "bob"`, `name: "ada"`, `coordinator ada is listed twice`},
		{`address: "b:1"`, ``, `address has 0 bytes`},
		{`b:1`, strings.Repeat("b", 256), `address has 256 bytes`},
		{`chain: "bob's"`, ``, `coordinator bob has a missing or empty certificate`},
		{`chain: "bob's"`, `chain: "bob's" chain: ""`,
			`coordinator bob has a missing or empty certificate`},
		{g, `genesis { cluster: "shop" root: "root" time_ms: 1 }`,
			`requires a root certificate and at least one coordinator`},
	} {
		refused(t, state.New(), entry{1, 1, encoded(t, strings.Replace(g, c.old, c.spoilt, 1))}, c.want)
	}
	if _, err := (entry{1, 1, encoded(t, g)}).apply(state.New()); err != nil {
		t.Errorf("the good one: %v", err)
	}
}

// Every field of a job specification is checked against its range, and the error names the field.
func TestBadJobs(t *testing.T) {
	refusedJobs(t, usual, []badJob{
		{`job name ""`, func(s *spec) { s.Name = "" }},
		{`job name "a/b"`, func(s *spec) { s.Name = "a/b" }},
		{`model name "Buyer"`, func(s *spec) { s.Model = "Buyer" }},
		{`expected either a schema or an examples`, func(s *spec) { s.Schema = nil }},
		{`label "sex"`, func(s *spec) {
			s.Schema = []byte(strings.Replace(schema, `"label":"buys"`,
				`"label":"sex"`, 1))
		}},
		{`rounds is 0`, func(s *spec) { s.Rounds = 0 }},
		{`rounds is 1.8446744073709552e+19`, func(s *spec) { s.Rounds = math.MaxUint64 }},
		{`weight_cap is 0`, func(s *spec) { s.WeightCap = 0 }},
		{`weight_cap is -1`, func(s *spec) { s.WeightCap = -1 }},
		{`weight_cap is 1048577`, func(s *spec) { s.WeightCap = 1<<20 + 1 }},
		{`minimum_cohort is 0`, func(s *spec) { s.MinimumCohort = 0 }},
		{`minimum_cohort is 65537`, func(s *spec) { s.MinimumCohort = 65537 }},
		{`goal is 65537`, func(s *spec) { s.Goal = 65537 }},
		{`goal 1 is below minimum_cohort 2`, func(s *spec) { s.Goal = 1 }},
		{`duration_ms is 99`, func(s *spec) { s.DurationMs = 99 }},
		{`duration_ms is 604800001`, func(s *spec) { s.DurationMs = 604800001 }},
		{`max_attempts is 0`, func(s *spec) { s.MaxAttempts = 0 }},
		{`max_attempts is 1001`, func(s *spec) { s.MaxAttempts = 1001 }},
		{`gate_int8_ppm is -1`, func(s *spec) { s.GateInt8Ppm = -1 }},
		{`gate_student_ppm is 1000001`, func(s *spec) { s.GateStudentPpm = 1000001 }},
		{`student_hidden is 16385`, func(s *spec) { s.StudentHidden = 16385 }},
		{`student_rows is 4194305`, func(s *spec) { s.StudentRows = 1<<22 + 1 }},
		{`student_temperature is 0`, func(s *spec) { s.StudentTemperature = 0 }},
		{`student_epochs is 1001`, func(s *spec) { s.StudentEpochs = 1001 }},
		{`wait_ms is 86400001`, func(s *spec) { s.WaitMs = 86400001 }},
		{`student_rate is NaN`, func(s *spec) { s.StudentRate = math.NaN() }},
		{`over_selection_percent is 401`, func(s *spec) { s.OverSelectionPercent = 401 }},
		{`over_selection_percent is 1, but has no effect when goal is 0`,
			func(s *spec) { s.Goal, s.OverSelectionPercent = 0, 1 }},
		{`minimum_examples is -1`, func(s *spec) { s.MinimumExamples = -1 }},
		{`minimum_examples is 1048577`, func(s *spec) { s.MinimumExamples = 1<<20 + 1 }},
		{`where: number of labels is 65; expected 0 to 64`,
			func(s *spec) { s.Where = slices.Repeat(s.Where, 65) }},
		{`where: a label name has 0 bytes; expected 1 to 255`, func(s *spec) { s.Where[0].Label = "" }},
		{`where: a label name has 256 bytes; expected 1 to 255`,
			func(s *spec) { s.Where[0].Label = strings.Repeat("x", 256) }},
		{`where: label region is listed twice`, func(s *spec) { s.Where = slices.Repeat(s.Where, 2) }},
		{`where: label region has 0 values`, func(s *spec) { s.Where[0].Values = nil }},
		{`where: label region has 1025 values`,
			func(s *spec) { s.Where[0].Values = slices.Repeat([]string{"1"}, 1025) }},
		{`where: a value of label region has 0 bytes`,
			func(s *spec) { s.Where[0].Values = []string{"1", ""} }},
		{`validation: the digest has 3 bytes`, func(s *spec) { s.Validation = []byte("csv") }},
	})
	s, e := stateAt(t, "job", "submitted")
	e.data = encoded(t, `submit_job { time_ms: 1 }`)
	refused(t, s, e, "no specification")
	e.data = encoded(t,
		`submit_job { spec { name: "purchase" model: "buyer" minimum_cohort: 2 } time_ms: 1 }`)
	refused(t, s, e, "job purchase already exists")
	e.data = encoded(t,
		`submit_job { spec { name: "other" model: "buyer" minimum_cohort: 2 } }`)
	refused(t, s, e, "time 0 ms")
}

// Every field of a job in the old format is checked against its range too.
func TestBadJobsInTheOldForm(t *testing.T) {
	old := func() *spec {
		s := usualOldForm()
		s.Hidden = []uint32{8}
		return s
	}
	refusedJobs(t, old, []badJob{
		{`hidden: number of layers is 0`, func(s *spec) { s.Hidden = nil }},
		{`hidden: number of layers is 9`, func(s *spec) { s.Hidden = slices.Repeat([]uint32{1}, 9) }},
		{`hidden layer 1 has width 0`, func(s *spec) { s.Hidden[0] = 0 }},
		{`hidden layer 1 has width`, func(s *spec) { s.Hidden[0] = math.MaxUint32 }},
		{`; the maximum is 2^28`, func(s *spec) { s.Hidden = []uint32{1 << 14, 1 << 14, 1 << 14} }},
		{`local_epochs is 1001`, func(s *spec) { s.LocalEpochs = 1001 }},
		{`batch is 0`, func(s *spec) { s.Batch = 0 }},
		{`batch is 65537`, func(s *spec) { s.Batch = 65537 }},
		{`learning_rate is 0`, func(s *spec) { s.LearningRate = 0 }},
		{`learning_rate is NaN`, func(s *spec) { s.LearningRate = math.NaN() }},
		{`learning_rate is +Inf`, func(s *spec) { s.LearningRate = math.Inf(1) }},
		{`range is 0`, func(s *spec) { s.Range = 0 }},
		{`range is NaN`, func(s *spec) { s.Range = math.NaN() }},
		{`clip is -1`, func(s *spec) { s.Clip = -1 }},
		{`clip is NaN`, func(s *spec) { s.Clip = math.NaN() }},
		{`server_rate is -1`, func(s *spec) { s.ServerRate = -1 }},
	})
}

type spec = choirv1.JobSpec

// badJob is a job with one mistake, and the expected error text.
type badJob struct {
	want  string
	spoil func(*spec)
}

// refusedJobs submits jobs that are valid except for the change that spoil makes, and checks that
// they are rejected.
func refusedJobs(t *testing.T, good func() *spec, jobs []badJob) {
	t.Helper()
	for _, c := range jobs {
		t.Run(c.want, func(t *testing.T) {
			s, e := stateAt(t, "founding", "")
			j := good()
			j.Name, j.Model, j.MinimumCohort = "purchase", "buyer", 2
			j.Goal, j.StudentRows = 3, 16
			j.Where = []*choirv1.LabelMatch{{Label: "region", Values: []string{"1"}}}
			if err := state.CheckSpec(j); err != nil {
				t.Fatal(err)
			}
			c.spoil(j)
			if err := state.CheckSpec(j); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("CheckSpec: %v", err)
			}
			data, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: &choirv1.SubmitJob{Spec: j, TimeMs: 1}}})
			if err != nil {
				t.Fatal(err)
			}
			e.data = data
			refused(t, s, e, c.want)
		})
	}
}
