package state_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/model/task"
)

// The leader gives every evaluation an AUC of 0.6, whatever its histograms say.
var (
	leaderValues  = "values: 600000" + strings.Repeat(" values: 1", len(task.ForClasses(1).Figures())-1)
	leaderMetrics = "auc_millionths: 600000 " + leaderValues
)

// newDeciding returns a daily job under protocol 8.
func newDeciding(t *testing.T, settings string) *recurring {
	d := newRecurring(t, protocol.V8, settings)
	d.metrics = leaderMetrics
	return d
}

// evaluate performs the rounds of a run.
func (d *recurring) evaluate(available string) {
	d.Helper()
	d.wake()
	for {
		if _, _, more := d.job().Next(d.job().MustSpec()); !more {
			return
		}
		d.train(available)
	}
}

// decide ends a run with the given verdict on its only variant, and the leader's decision.
func (d *recurring) decide(verdict, decision string) error {
	d.Helper()
	j := d.job()
	newest, _ := d.before.Newest("m")
	return d.try(`publish_release { job: "j" round: %d term: 1 time_ms: %d evaluation { job: "j" round: %d
		attempt: 1 } variants { name: "float32" blob: @model-%[1]d bytes: 9 %[4]s }
		gate { newest: %d %s } }`, j.Trained, d.now, j.Current().Number, verdict, newest.Version, decision)
}

const (
	passes     = `published: true`
	isReleased = `outcome: "released"`
	isLost     = `outcome: "lost" reason: "not better" cause { code: "NOT_BETTER" }`
	isHeld     = `outcome: "held" reason: "worse" cause { code: "WORSE_THAN_SERVED" }`
)

// Each decision is the opposite of what the histograms suggest. The served model has 20 good examples.
func TestApplyRecordsTheLeadersDecision(t *testing.T) {
	d := newDeciding(t, "")
	d.evaluate(everybody)
	d.must(d.decide(passes, isReleased))
	if r, _ := d.before.Newest("m"); r.Variants[0].Evaluation.AUC != 600_000 {
		t.Errorf("the release has %+v, want the leader's metrics", r.Variants[0].Evaluation)
	}

	d.good = 40
	d.evaluate(everybody)
	d.must(d.decide(passes, isLost))
	if j := d.job(); j.Ending.Outcome != state.RunLost || !j.Why().Is(reasons.NotBetter) || j.Release != 1 {
		t.Errorf("the perfect model is %s: %s", j.Ending.Outcome, j.Reason)
	}

	d.evaluate(everybody)
	d.must(d.decide(passes, isHeld))
	if r, ok := d.before.HeldRelease(d.job()); !ok || !r.Hold.Why.Is(reasons.WorseThanServed) {
		t.Errorf("the held release is %+v", r)
	}

	d.good = 1
	d.evaluate(everybody)
	d.must(d.decide(passes, isReleased))
	if r, _ := d.before.Newest("m"); r.Version != 3 || d.job().Ending.Outcome != state.RunReleased {
		t.Errorf("the poor model is %s, and release %d is served", d.job().Ending.Outcome, r.Version)
	}
}

func TestGuardApplyRefusesAFaultyDecision(t *testing.T) {
	d := newDeciding(t, "")
	d.evaluate(everybody)
	for _, c := range []struct{ verdict, decision, want string }{
		{passes, ``, "has no outcome"},
		{passes, `outcome: "won"`, "does not fit"},
		{passes, isReleased + ` reason: "why"`, "does not fit"},
		{`reason: "too slow"`, isReleased, "does not fit"},
		{passes, `outcome: "lost"`, "reason has 0 bytes"},
		{passes, `outcome: "held"`, "reason has 0 bytes"},
		{``, isHeld, "either published, or withheld with a reason"},
		{passes + ` reason: "too slow"`, isReleased, "either published, or withheld with a reason"},
		{`reason: "held by the release gate"`, isHeld, "either published, or withheld with a reason"},
	} {
		d.refuses(d.decide(c.verdict, c.decision), c.want)
	}
	d.must(d.decide(passes, isReleased))

	d.evaluate(everybody)
	stale := fmt.Sprintf(`publish_release { job: "j" round: %d term: 1 time_ms: 1 gate { %s } }`,
		d.job().Trained, isReleased)
	d.refuses(d.try("%s", stale), "compare with release 0")
}

func TestGuardTheLeaderCannotReleaseWithTooFewEvaluators(t *testing.T) {
	d := newDeciding(t, "")
	d.idle = everybody
	d.evaluate(everybody)
	d.refuses(d.decide(passes, isReleased), "fewer nodes than the minimum cohort")
	d.must(d.decide(`reason: "not evaluated"`, isHeld))

	d.idle = ""
	d.evaluate(everybody)
	d.must(d.decide(passes, isReleased))
	d.evaluate(kiosks)
	d.must(d.decide(passes, isReleased))
	if j := d.job(); j.Ending.Outcome != state.RunHeld || !j.Why().Has(reasons.TooFewBackers) {
		t.Errorf("the run of two nodes is %s: %s", j.Ending.Outcome, j.Reason)
	}
}

func TestGuardPublicRowsMustBackEachPublishedVariant(t *testing.T) {
	d := newDeciding(t, "validation: @public")
	d.evaluate(everybody)
	measured := "evaluation { $eval(0; 700×30 200×10; 300×60) " + leaderMetrics + " }"
	publish := func(float32, int8, decision string) error {
		return d.try(`publish_release { job: "j" round: %d term: 1 time_ms: 1 validation: @public
			variants { name: "float32" blob: @model-%[1]d bytes: 9 %s }
			variants { name: "int8" blob: @small bytes: 3 %s } gate { %s } }`,
			d.job().Trained, float32, int8, decision)
	}
	d.refuses(publish(passes+" "+measured, passes+" evaluation {}", isReleased), "evaluated on no rows")
	d.refuses(publish(`reason: "poor" `+measured, passes+" "+measured, isHeld), "without float32")
	d.must(publish(passes+" "+measured, passes+" "+measured, isReleased))
}

func TestGuardAnEvaluationNeedsTheLeadersMetrics(t *testing.T) {
	d := newDeciding(t, "")
	d.train(everybody)
	results := d.collect(everybody)
	for _, metrics := range []string{"", "values: 1", leaderMetrics + " figures {}"} {
		d.refuses(d.try(`close_round { KEY sum: @sum %s }`, strings.Replace(results, leaderMetrics, metrics, 1)),
			"needs")
	}
	// Metrics without rows would bypass the minimum cohort.
	d.refuses(d.try(`close_round { KEY sum: @sum model: @model-1 evaluations { updates: 8 %s } }`,
		leaderMetrics), "needs 0 metrics")
}

var (
	isBest  = `decision { best: true point { nodes: 8 rows: 100 loss: 7 ` + leaderValues + ` } }`
	isWorse = `decision { worse: true }`
	stops   = `decision { reason: "no gain" cause { code: "NO_GAIN_IN_ROUNDS" } }`
)

// Before protocol 8, the first model that is no better would end the run.
func TestApplyRecordsTheBestRoundAndTheStop(t *testing.T) {
	d := newDeciding(t, "rounds: 9 patience: 1")
	d.train(everybody)
	results := d.collect(everybody)
	d.refuses(d.try(`close_round { KEY sum: @sum %s %s }`, results, isBest), "evaluated no model")
	d.tell(`close_round { KEY sum: @sum %s }`, results)

	results = d.collect(everybody)
	for decision, want := range map[string]string{
		`decision { best: true }`:                             "inconsistent",
		`decision { worse: true point { rows: 1 } }`:          "inconsistent",
		`decision { best: true point { rows: 1 values: 1 } }`: "lacks figures",
		strings.Replace(isBest, "{", "{ worse: true ", 1):     "inconsistent",
	} {
		d.refuses(d.try(`close_round { KEY sum: @sum %s %s }`, results, decision), want)
	}
	d.tell(`close_round { KEY sum: @sum %s %s }`, results, isBest)

	d.decision = isWorse
	d.train(everybody)
	d.train(everybody)
	best := d.job().BestPoint()
	if j := d.job(); j.Early != 0 || j.Best.Worse != 2 || best.Round != 1 || best.Loss != 7 ||
		best.Values[0] != 600_000 {
		t.Errorf("stopped after round %d, with the best model %+v", j.Early, j.Best)
	}

	d.decision = stops
	d.train(everybody)
	if j := d.job(); j.Early != 5 || j.MustSpec().Rounds != 5 || !j.Current().Stop.Is(reasons.NoGainInRounds) {
		t.Errorf("stopped after round %d: %v", j.Early, j.Current().Stop)
	}
}

func TestGuardOnlyAJobWithPatienceStopsEarly(t *testing.T) {
	d := newDeciding(t, "rounds: 9")
	d.train(everybody)
	d.refuses(d.try(`close_round { KEY sum: @sum %s %s }`, d.collect(everybody), stops), "cannot stop early")
}

// The leader may have prepared a command just before the federation adopted protocol 8.
func TestARoundClosesUnderTheProtocolThatOpenedIt(t *testing.T) {
	d := newRecurring(t, protocol.V7, "rounds: 9 patience: 1")
	d.train(everybody)
	d.train(everybody)
	results := d.collect(everybody)
	d.adopt(protocol.V8)
	d.refuses(d.try(`close_round { KEY sum: @sum %s %s }`, results, isWorse), "cannot close with a decision")
	d.tell(`close_round { KEY sum: @sum %s }`, results)
	// 30 of the 40 positive examples rank above all negative ones, and the others below.
	if best := d.job().BestPoint(); best.Round != 1 || best.Values[0] != 750_000 {
		t.Errorf("the leader takes over the best model %+v", best)
	}
}
