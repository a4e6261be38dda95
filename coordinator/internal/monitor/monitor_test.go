package monitor

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/review"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/model/task"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

const (
	masked  = `{"privacy": {"updates": "masked"}}`
	private = `{"privacy": {"protect": "example"}}`
)

// world is a healthy federation. The job "daily" released the model "buy" 60 and 30 days ago, and
// six nodes serve release 2 with an AUC of 0.8.
type world struct {
	Facts
	job *state.Job
}

func newWorld() *world {
	w := &world{Facts: Facts{State: state.New(), Now: time.Date(2030, 1, 7, 9, 0, 0, 0, time.UTC),
		Replicas:    []*choirv1.ReplicaStatus{{Name: "c1", State: "alive"}},
		Assessments: NewAssessments(),
		Outlooks:    map[string]rounds.Outlook{},
		WhyWaits:    func(*state.Job) string { return "it waits for nodes" }}}
	w.Started = w.Now.Add(-90 * day)
	w.job = w.submit("daily", 90*day, &choirv1.JobSpec{Model: "buy", EveryMs: 86_400_000})
	w.job.Wakes = w.ago(-5 * time.Hour)
	w.job.Ending = state.Ending{Outcome: state.RunLost, Time: w.ago(19 * time.Hour),
		Owed: w.job.Wakes}
	w.Outlooks["daily"] = rounds.Outlook{NextRun: w.job.Wakes}
	w.release("daily", 60*day)
	w.release("daily", 30*day)
	for i := range 6 {
		w.enrol(fmt.Sprint("n", i))
	}
	return w
}

func (w *world) ago(d time.Duration) int64 { return w.Now.Add(-d).UnixMilli() }

func (w *world) log(ago time.Duration, r audit.Record) {
	w.State.Log = w.State.Log.Append(audit.Encode(&audit.Dated{TimeMS: w.ago(ago)})).
		Append(audit.Encode(r))
}

func (w *world) submit(name string, ago time.Duration, spec *choirv1.JobSpec) *state.Job {
	encoded, _ := proto.Marshal(spec)
	w.State.Jobs[name] = &state.Job{Name: name, Spec: encoded, State: state.JobRunning}
	w.log(ago, &audit.JobSubmitted{Job: name})
	return w.State.Jobs[name]
}

// protect changes a job's privacy settings.
func protect(j *state.Job, algorithm string) {
	spec := j.MustSpec()
	spec.Algorithm = []byte(algorithm)
	j.Spec, _ = proto.Marshal(spec)
}

func (w *world) release(job string, ago time.Duration) *state.Release {
	version := len(w.State.Releases["buy"]) + 1
	w.State.Releases["buy"] = append(w.State.Releases["buy"], state.Release{Model: "buy",
		Version: uint64(version), Job: job, Variants: []state.Variant{{Published: true,
			Blob: state.Digest{byte(version)}, Evaluation: state.Evaluation{Examples: 900,
				Values: []int64{810_000}}}}})
	w.log(ago, &audit.Released{Model: "buy", Version: uint64(version), Job: job})
	return &w.State.Releases["buy"][version-1]
}

func (w *world) enrol(name string) {
	m := &choirv1.ModelCondition{Model: "buy", Metric: "auc", Logged: true}
	for i := range uint32(20) {
		livequality.AddPoint(m, livequality.DayOf(w.Now)-20+i,
			livequality.NewScore("auc", .8, 500, 100))
	}
	w.Nodes = append(w.Nodes, Node{NodeStatus: &choirv1.NodeStatus{Name: name, Present: true,
		LastContactMs: w.ago(0), CertificateExpiresMs: w.ago(-4 * day),
		Report: &choirv1.NodeReport{Models: []*choirv1.ModelReport{{Model: "buy", Version: 2}}},
		Uptake: []*choirv1.Uptake{{Model: "buy", Version: 2, Due: 2, State: rollout.Current}}},
		Condition: &choirv1.Condition{Models: []*choirv1.ModelCondition{m},
			Tables: []*choirv1.TableCondition{
				{Table: "orders", ImportedMs: w.ago(7 * time.Hour), UsualGapHours: 24}}}})
}

// switchOff makes a node appear to have been offline for d.
func (w *world) switchOff(n Node, d time.Duration) {
	n.Present, n.LastContactMs, n.CertificateExpiresMs = false, w.ago(d), w.ago(d-weekend)
	n.Condition.Tables[0].ImportedMs = w.ago(d + 16*time.Hour)
}

func degradation(nodes ...Node) {
	for _, n := range nodes {
		copy(n.Condition.Models[0].Values[17:], []float32{.55, .55, .55})
	}
}

// validated sets the served release's AUC in millionths, and the number of groups among its rows.
// Live rows have measured only its predecessor.
func (w *world) validated(auc, groups int64) {
	for _, n := range w.Nodes {
		n.Condition.Models[0].Release = 1
	}
	e := &w.State.Releases["buy"][1].Variants[0].Evaluation
	e.Nodes, e.Values = 6, []int64{auc, 0, 0, 690_000}
	e.Baseline = baseline.Metrics{Metric: 500_000, Loss: 690_000, Groups: groups,
		RareGroups: groups / 2}
}

// guess makes the nodes report a live AUC of 0.5 on every day, each with the given weight.
func (w *world) guess(weight uint32) {
	for _, n := range w.Nodes {
		m := n.Condition.Models[0]
		for i := range m.Values {
			m.Values[i], m.Weights[i] = .5, weight
			m.Cards = append(m.Cards, &choirv1.LiveCard{Day: m.Days[i], First: []float32{.5, .5},
				Second: []float32{.2, .2}})
		}
	}
}

func (w *world) drift(n Node, column string, ago time.Duration) {
	m := n.Condition.Models[0]
	m.Drifted = append(m.Drifted, &choirv1.DriftedColumn{Column: column, How: "higher",
		Day: livequality.DayOf(w.Now.Add(-ago))})
}

// block adds releases of the given ages, which n0 rejects with the given reason.
func (w *world) block(reason string, ages ...time.Duration) {
	u := w.Nodes[0].Uptake[0]
	for _, ago := range ages {
		u.Due, u.State, u.Reason = w.release("daily", ago).Version, rollout.Blocked, reason
	}
}

// refuse adds releases of the given ages, which the first nodes reject as worse than their current
// release.
func (w *world) refuse(nodes int, ages ...time.Duration) {
	w.block(reasons.New(reasons.DoesWorse).Sentence(), ages...)
	for _, n := range w.Nodes[:nodes] {
		n.Uptake[0] = w.Nodes[0].Uptake[0]
	}
}

func (w *world) failed(name string) *state.Job {
	j := w.submit(name, 9*day, &choirv1.JobSpec{Model: "churn"})
	j.State, j.Reason = state.JobFailed, "round 3 failed"
	return j
}

// lack starts a run of the job with only one of the three required nodes available.
func (w *world) lack() {
	w.job.Wakes = 0
	w.Outlooks["daily"] = rounds.Outlook{Available: 1, Needed: 3, Missing: []string{"n0", "n1"}}
	w.switchOff(w.Nodes[0], time.Hour)
}

func (w *world) exclude() {
	w.Outlooks["daily"] = rounds.Outlook{
		Excluded: []*choirv1.NodeDecline{{Node: "n2", Reason: "the node has no data"}}}
}

// evaluate makes the last run perform worse than the served release, with the given AUC in
// millionths.
func (w *world) evaluate(auc int64) {
	w.job.Served = state.Digest{2}
	w.job.Rounds = []*state.Round{{Number: 1, Phase: state.PhaseClosed,
		Candidates: []state.Digest{{3}, w.job.Served},
		Evaluation: []state.Evaluation{{Values: []int64{auc}}, {Values: []int64{810_000}}}}}
}

// neverStart makes n0 a node that has never trained and has been offline for d.
func (w *world) neverStart(d time.Duration) {
	w.Nodes[0].NeverTrained = true
	w.switchOff(w.Nodes[0], d)
}

func (w *world) assess() *Report {
	w.Dates = new(Timeline).Dates(w.State)
	return Assess(w.Facts)
}

func lines(concerns []*choirv1.Concern) (all []string) {
	for _, c := range concerns {
		all = append(all, fmt.Sprintf("%s %s: %s → %s", overview.Severity(c), c.Kind, c.Text, c.Cure))
	}
	return all
}

func TestOrdinaryLifeRaisesNoAlert(t *testing.T) {
	for name, change := range map[string]func(*world){
		"a steady world keeps its release": func(*world) {},
		"a weekend": func(w *world) {
			for _, n := range w.Nodes {
				w.switchOff(n, 83*time.Hour)
			}
			w.job.Ending.Owed = w.ago(80 * time.Hour)
		},
		"a few values that the job's schema lacks": func(w *world) {
			w.job.Review = &review.Review{Rows: []int64{6000},
				Columns: []review.Column{{Name: "brand", LeftOutValues: 59}}}
		},
		"a release that beats its baseline": func(w *world) { w.validated(810_000, 900) },
		"a live AUC of 0.5 on few outcomes": func(w *world) {
			w.validated(610_000, 900)
			w.guess(1)
		},
		"an announced rest": func(w *world) {
			w.switchOff(w.Nodes[0], 5*day)
			w.Nodes[0].Condition.RestsUntilMs = w.ago(-day)
		},
		"a new node": func(w *world) {
			w.State.Tokens["t"] = state.Token{Expires: w.ago(-time.Hour)}
			w.Nodes = append(w.Nodes, Node{NodeStatus: &choirv1.NodeStatus{Name: "x", Token: "t"}})
		},
		"a new coordinator": func(w *world) { w.Started, w.Nodes[0].LastContactMs = w.Now, 0 },
		"two failed runs": func(w *world) {
			w.job.Ending = state.Ending{Failed: 2, Time: w.ago(0), Owed: w.ago(time.Minute)}
			w.job.Wakes = w.ago(-2 * time.Minute)
		},
		"a failed trial":        func(w *world) { w.job.Ending.Failed = 1 },
		"a held trial":          func(w *world) { w.job.Ending.Outcome = state.RunHeld },
		"a model that is worse": func(w *world) { w.evaluate(700_000) },
		"a trial without a metric": func(w *world) {
			w.evaluate(task.Unknown)
			w.job.Plan.Trial = true
		},
		"nodes reconnect to a restarted coordinator": func(w *world) {
			w.lack()
			w.neverStart(time.Hour)
			w.Started = w.Now.Add(-10 * time.Second)
		},
		"a new node restarts": func(w *world) { w.neverStart(10 * time.Second) },
		"an absent node that no job addresses": func(w *world) {
			w.neverStart(time.Hour)
			spec := w.job.MustSpec()
			spec.Where = []*choirv1.LabelMatch{{Label: "region", Values: []string{"north"}}}
			w.job.Spec, _ = proto.Marshal(spec)
		},
		"a paused job": func(w *world) {
			w.job.State, w.job.Ending.Owed = state.JobPaused, w.ago(20*day)
		},
		"a resumed job": func(w *world) {
			w.job.Ending.Owed = w.ago(20 * day)
			w.log(time.Hour, &audit.JobControlled{Job: "daily", Action: state.ActionResume})
		},
		"a long first run": func(w *world) {
			w.submit("once", 9*day, &choirv1.JobSpec{Model: "churn"})
			// only the date is recorded, so the round may have closed late that day
			w.log(4*day, &audit.RoundClosed{Job: "once"})
		},
		"a failed job has a successor": func(w *world) {
			w.failed("once")
			w.submit("again", day, &choirv1.JobSpec{Model: "churn"})
		},
		"a young canary": func(w *world) {
			w.release("daily", 6*day).Canary = state.Canary{Percent: 10, After: 2}
		},
		"a fresh obstacle":    func(w *world) { w.block("the node's disk is full", time.Hour) },
		"one refused release": func(w *world) { w.refuse(len(w.Nodes)-1, 20*day) },
		"a few nodes refuse":  func(w *world) { w.refuse(2, 9*day, 2*day) },
		"an old drift":        func(w *world) { w.drift(w.Nodes[0], "price", 10*day) },
		"a shop that does differ": func(w *world) {
			w.Nodes[0].Report.OddColumns = []*choirv1.OddColumn{{Job: "daily", Column: "price",
				SinceDay: livequality.DayOf(w.Now) - 31}}
		},
		"a clock was ahead": func(w *world) { w.drift(w.Nodes[0], "price", -400*day) },
		"a mended import":   func(w *world) { w.Nodes[0].Condition.Tables[0].RefusedMs = w.ago(day) },
		"an import that ran twice": func(w *world) {
			w.Nodes[0].Condition.Tables[0] = &choirv1.TableCondition{StillRefused: true,
				Refusal: "imported before", ImportedMs: w.ago(day), RefusedMs: w.ago(day - time.Hour)}
		},
		"an old refusal beside feedback": func(w *world) {
			w.Nodes[0].Condition.Tables[0] = &choirv1.TableCondition{StillRefused: true,
				Refusal: "unreadable", ArrivedMs: w.ago(day), RefusedMs: w.ago(10 * day)}
		},
	} {
		w := newWorld()
		change(w)
		if got := lines(w.assess().Overview.Concerns); got != nil {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// Each change raises one alert. In the expected text, * matches anything.
func TestAlerts(t *testing.T) {
	root, _ := fixture.Credentials(t)
	var raised []*choirv1.Concern
	for want, change := range map[string]func(*world){
		"critical quality: *AUC has fallen from 0.800 to 0.550*rollback buy --to 1": func(w *world) {
			degradation(w.Nodes...)
		},
		"critical quality: *to 0.550 (release 1); * → *whether release 2 performs " +
			"better": func(w *world) {
			degradation(w.Nodes...)
			for _, n := range w.Nodes {
				n.Condition.Models[0].Release = 1
			}
		},
		"* stalled: *was paused because its job file required* → submit a job*": func(w *world) {
			w.job.State = state.JobPaused
			w.job.PausedForProtection = true
			w.job.Update = &state.Update{Spec: w.job.Spec} // it adds no protection
		},
		"warning baseline: release 2 of buy: *not clearly better*900 rows in 300 groups": func(w *world) {
			w.validated(580_000, 300)
		},
		"warning baseline: *too few rows*40 groups* → import more rows": func(w *world) {
			w.validated(810_000, 40)
		},
		"warning baseline: *not clearly better*live rows": func(w *world) { w.guess(100) },
		"critical baseline: *clearly worse*of node n3: AUC 0.150, baseline 0.500 → ask": func(w *world) {
			w.reportOnly(3, 1, .15)
		},
		"warning quality: model buy: AUC has fallen * on node n3": func(w *world) {
			degradation(w.Nodes[3])
		},
		"warning drift: column price of buy *2 nodes (n0, n1): new rows have higher": func(w *world) {
			w.drift(w.Nodes[0], "price", day)
			w.drift(w.Nodes[1], "price", day)
			w.Nodes[0].Report.OddColumns = []*choirv1.OddColumn{{Job: "daily", Column: "price"}}
		},
		"warning drift: column paid of buy differs from the training rows on node n0: requests have a " +
			"single value → if the column is known only after the outcome*update daily*" +
			"--narrow": func(w *world) {
			w.drift(w.Nodes[0], "paid", day)
			c := w.Nodes[0].Condition.Models[0].Drifted[0]
			c.Requests, c.How = true, "constant"
		},
		"warning drift: column paid of buy has drifted on 2 nodes*data source": func(w *world) {
			w.drift(w.Nodes[0], "paid", day)
			w.drift(w.Nodes[1], "paid", day)
			w.Nodes[1].Condition.Models[0].Drifted[0].Requests = true
		},
		"warning drift: column brand *requests have more unknown*daily --merge": func(w *world) {
			w.drift(w.Nodes[0], "brand", day)
			c := w.Nodes[0].Condition.Models[0].Drifted[0]
			c.Requests, c.How = true, "unknown"
		},
		"warning drift: column age * node n0: 100 times larger": func(w *world) {
			w.Nodes[0].Report.OddColumns = []*choirv1.OddColumn{{Job: "gone", Column: "size"},
				{Job: "daily", Column: "age", How: "100 times larger"}}
		},
		"warning overdue: job daily has been overdue for 4 days: it waits for nodes": func(w *world) {
			w.job.Ending.Owed = w.ago(4 * day)
		},
		"warning overdue: job once has been overdue for 5 days": func(w *world) {
			w.submit("once", 5*day, &choirv1.JobSpec{Model: "churn"})
		},
		"warning schema: job daily *unknown in brand (60 rows) → *job update daily": func(w *world) {
			w.job.Review = &review.Review{Rows: []int64{6000}, Columns: []review.Column{
				{Name: "brand", LeftOutValues: 60}, {Name: "price", LeftOutValues: 3}}}
		},
		"warning job: job daily has failed 3 runs in a row": func(w *world) {
			w.job.Ending.Failed, w.job.Ending.Owed = 3, w.ago(4*day)
		},
		"warning job: job daily has failed its last run": func(w *world) {
			w.job.Ending.Failed, w.job.Ending.Owed = 1, w.job.Ending.Time
		},
		"warning excluded: node n2: excluded from job daily: the node has no data →": (*world).exclude,
		"warning excluded: node n0: not running, and has missed every training round": func(w *world) {
			w.neverStart(time.Hour)
		},
		"warning excluded: node n5: not in any fixed set*job daily*regroup --all": func(w *world) {
			w.Outlooks["daily"] = rounds.Outlook{Membership: rounds.Membership{Joins: []string{"n5"}}}
		},
		"warning stalled: *needs 3 nodes, but only 1 can participate; missing: " +
			"2 nodes (n0, n1)": (*world).lack,
		"warning stalled: job daily could not evaluate its last run*job continue daily": func(w *world) {
			w.evaluate(task.Unknown)
		},
		"warning stalled: job daily cannot publish a release: too few judges": func(w *world) {
			w.job.Ending = state.Ending{Outcome: state.RunHeld, Held: 1, Owed: w.ago(time.Hour)}
			w.job.Reason = "too few judges"
		},
		"warning stalled: job daily cannot start a run: on hold": func(w *world) {
			w.job.Ending.Owed, w.job.Reason = w.ago(19*time.Hour), "on hold"
		},
		"warning stalled: job once has published no release: one class*--rounds 1": func(w *world) {
			j := w.submit("once", day, &choirv1.JobSpec{Model: "buy"})
			r := w.release("once", day)
			r.Variants[0].Published, r.Variants[0].Reason = false, "one class"
			j.State, j.Release = state.JobFinished, r.Version
		},
		"warning job: job once has failed*→ *continue once*delete once": func(w *world) {
			w.failed("once")
		},
		"warning job: job once has failed: round 3 failed → submit a new": func(w *world) {
			w.failed("once").Final = "a bad sum"
		},
		"warning job: job daily has finished: its budget is spent": func(w *world) {
			w.job.State, w.job.Reason = state.JobFinished, "its budget is spent"
		},
		"warning job: job daily cannot start a round: an officer requires stronger secure " +
			"aggregation": func(w *world) {
			w.State.Policy.Masks.HideAmong = 3
		},
		"warning silent: node n2: offline for 3 days → *revoke n2": func(w *world) {
			w.switchOff(w.Nodes[2], 85*time.Hour)
			w.drift(w.Nodes[2], "price", 4*day)
		},
		"warning silent: node n0: offline for 90 days": func(w *world) { w.Nodes[0].LastContactMs = 0 },
		"critical silent: 6 nodes (n0, n1, n2 and 3 more): offline for up to 9 days": func(w *world) {
			for i, n := range w.Nodes {
				w.switchOff(n, time.Duration(4+i)*day)
			}
		},
		"warning import: node n0: imports into orders have stopped": func(w *world) {
			w.Nodes[0].Condition.Tables[0].ImportedMs = w.ago(4 * day)
		},
		"warning import: node n0: the last import into orders was rejected (doubted)": func(w *world) {
			table := w.Nodes[0].Condition.Tables[0]
			table.ImportedMs, table.StillRefused, table.Refusal = w.ago(4*day), true, "doubted"
		},
		"warning damage: node n0: its keys are damaged": func(w *world) {
			w.block("its keys are damaged", 2*day)
			w.Nodes[0].Report.Damage, w.Nodes[0].Report.Trouble = "its keys are damaged",
				"its keys are damaged"
		},
		"warning labels: node n0: rows of orders do not get their final labels": func(w *world) {
			sendCode("labels", "orders", w.Nodes[:1])
		},
		"critical quality: 4 nodes *of buy has fallen → run choir node status": func(w *world) {
			sendCode("quality", "buy", w.Nodes[:4])
		},
		"warning disk: node n0": func(w *world) {
			w.Nodes[0].Condition = &choirv1.Condition{Withheld: "its rows are protected", DiskLow: true}
		},
		"critical fork: node n0": func(w *world) {
			w.block(reasons.New(reasons.SawFork).Sentence(), 2*day)
			w.Nodes[0].Report.Trouble = reasons.New(reasons.SawFork).Sentence()
		},
		"warning blocked: node n0: release 4 of buy is not installed: no room": func(w *world) {
			w.block("no room", 2*day, time.Hour)
		},
		"warning blocked: 3 nodes *: release 4 of buy is not installed: it does worse": func(w *world) {
			w.refuse(3, 9*day, 2*day)
		},
		"warning blocked: 6 nodes *: release 3 of buy is not installed: it does worse*→ " +
			"check recent changes": func(w *world) {
			w.refuse(len(w.Nodes), time.Minute)
		},
		"warning approval: job daily has no officer's approval → *approve " +
			"daily": func(w *world) {
			w.State.Policy.Required, w.job.Ending.Owed = true, w.ago(9*day)
		},
		"warning approval: job daily has an update": func(w *world) {
			w.State.Policy.Required, w.job.Approved = true, "olga"
			w.job.Update = &state.Update{Spec: w.job.Spec, Beyond: true}
		},
		"warning approval: coordinator c2 at there has requested to join → *token " +
			"revoke t": func(w *world) {
			w.State.Joins = map[string]state.Join{"c2": {Address: "there", Token: "t"}}
		},
		"warning canary: release 4 *8 days → *--force*rollback buy --to 2": func(w *world) {
			w.release("daily", 8*day).Canary = state.Canary{Percent: 10, After: 2}
			w.release("daily", day).Canary = state.Canary{Percent: 10, After: 2}
		},
		"warning certificate: node n0": func(w *world) {
			w.Nodes[0].CertificateExpiresMs = w.ago(-time.Hour)
		},
		"warning certificate: *c1 expires in 59 days → run choir cluster renew c1": func(w *world) {
			w.Replicas[0].ExpiresMs = w.ago(-59 * day)
		},
		"critical certificate: the root certificate expires in 2 days → run choir cluster " +
			"rotate-root": func(w *world) {
			w.State, w.Nodes = &state.State{Root: root.Certificate().Raw}, nil
			parsed, _ := x509.ParseCertificate(w.State.Root)
			w.Now = parsed.NotAfter.Add(-2 * day)
		},
		"critical coordinator: coordinator c1 * is not responding": func(w *world) {
			w.Replicas[0].State = overview.Unreachable
		},
		"critical late_input: node n0: input fee": func(w *world) {
			w.Nodes[0].Condition.Models[0].LateInputs = []string{"fee"}
		},
		"warning history: node n2": func(w *world) {
			w.Nodes[2].Condition.Models[0].StaleHistory = true
		},
		"warning restore: *n0": func(w *world) {
			w.State.Ledger.Successions = []audit.Succession{{Node: "n0", From: "old"}}
			w.State.Orders = w.State.Orders.With(&audit.Order{Number: 1, Action: audit.OrderErase,
				Nodes: []string{"old"}}, 1, []string{"old"})
			w.State.Orders[0].Answers = map[string]audit.Answer{"n0": {Outcome: audit.OutcomeInherited}}
		},
		"warning blocked: *recall of release 1*→ *model recall buy --version 1": func(w *world) {
			w.block("", 2*day)
			u := w.Nodes[0].Uptake[0]
			u.Reason, u.Cause = reasonpb.Encode(reasons.New(reasons.RecallLost, 1))
		},
		"warning excluded: node n2: *its task → *cluster revoke n2": func(w *world) {
			d := &choirv1.NodeDecline{Node: "n2"}
			d.Reason, d.Cause = reasonpb.Encode(reasons.New(reasons.TaskFailed))
			w.Outlooks["daily"] = rounds.Outlook{Excluded: []*choirv1.NodeDecline{d}}
		},
		"warning excluded: node n2: *other code*→ install *or replace the job": func(w *world) {
			d := &choirv1.NodeDecline{Node: "n2"}
			d.Reason, d.Cause = reasonpb.Encode(reasons.New(reasons.OtherCode))
			w.Outlooks["daily"] = rounds.Outlook{Excluded: []*choirv1.NodeDecline{d}}
		},
		"warning coordinator: coordinator c1: not ready": func(w *world) {
			w.Replicas[0].Trouble = "not ready"
		},
	} {
		w := newWorld()
		w.assess() // cached results must not hide the change
		change(w)
		found := w.assess().Overview.Concerns
		if got := lines(found); len(got) != 1 || !matches(got[0], want) {
			t.Errorf("%q, want %q", got, want)
		}
		raised = append(raised, found...)
	}
	checkExamples(t, raised)
}

// checkExamples compares alerts with the file that TestAdviceParses in cmd/choir renders.
func checkExamples(t *testing.T, raised []*choirv1.Concern) {
	const file = "testdata/alerts.jsonl"
	var all []string
	for _, c := range raised {
		line, err := json.Marshal(map[string]any{"Kind": c.Kind, "Text": c.Text,
			"Advice": json.RawMessage(c.Fix)})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(line)+"\n")
	}
	want := strings.Join(sortedSet(all), "")
	if tier.Rewrite() {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); string(got) != want {
		t.Errorf("%s is stale (%v); run this test with CHOIR_TEST_REWRITE=1", file, err)
	}
}

// The alert names a protected node but omits its reason, which may depend on the node's rows.
func TestAnExcludedNodesReasonIsProtected(t *testing.T) {
	for name, change := range map[string]func(*world){
		"a masked job":     func(w *world) { protect(w.job, masked) },
		"a private job":    func(w *world) { protect(w.job, private) },
		"a cap":            func(w *world) { w.State.Policy.Epsilon = "3" },
		"a protected node": func(w *world) { w.Nodes[2].Report.Models[0].VerifiedOnly = true },
	} {
		w := newWorld()
		w.exclude()
		change(w)
		_, got := w.assess().Node("n2")
		if len(got) != 1 || got[0].Text != "node n2: excluded from job daily" || got[0].Job != "daily" {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestAQualityAlertNamesTheAffectedNodes(t *testing.T) {
	for _, c := range []struct {
		reporting, fallen int
		want              string
	}{{1, 1, "node n0"}, {6, 4, "4 nodes (n0, n1, n2, n3)"}} {
		w := newWorld()
		for _, n := range w.Nodes[c.reporting:] {
			n.Condition.Models = nil
		}
		degradation(w.Nodes[:c.fallen]...)
		got := w.assess().Overview.Concerns
		if len(got) != 1 || !got[0].Critical || len(got[0].Nodes) != c.fallen ||
			!strings.HasSuffix(got[0].Text, "it affects "+c.want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func matches(text, pattern string) (found bool) {
	for part := range strings.SplitSeq(pattern, "*") {
		if _, text, found = strings.Cut(text, part); !found {
			return false
		}
	}
	return true
}

func TestOverviewOfAModel(t *testing.T) {
	w := newWorld()
	w.release("daily", 3*day).Canary = state.Canary{Percent: 10, After: 2}
	w.Nodes[0].Uptake[0].State = rollout.Behind
	w.Nodes[1].Condition, w.Nodes[2].Condition.Models = nil, nil
	w.Nodes[3].Condition = &choirv1.Condition{Withheld: "its owner has stopped them"}
	w.Nodes[3].Present, w.Nodes[3].Resting = false, true
	o := w.assess().Overview
	m := o.Models[0]
	if m.Release != 3 || !m.Canary || m.ReleasedMs != w.ago(3*day) || m.JobState != "resting" ||
		m.LastRunMs != w.ago(19*time.Hour) || m.NextRunMs != w.ago(-5*time.Hour) ||
		m.Promised.Millionths != 810_000 || m.Live.Millionths != 800_000 || m.LiveNodes != 3 ||
		m.Serving != 5 || m.Due != 6 || len(m.Curve) != 20 || len(m.Releases) != 2 ||
		m.Releases[0].Version != 2 { // the newest release at the start of the curve
		t.Error(m)
	}
	blind := "1 node (its owner has stopped them), 1 node (just started, " +
		"or running a version of choir that is too old to report metrics)"
	if m.Blind != "no metrics from "+blind+", 1 node (too few recent predictions with a known "+
		"outcome)" ||
		len(o.BlindSpots) != 2 || !strings.HasSuffix(o.BlindSpots[0], blind) {
		t.Errorf("blind: %q, and %q", m.Blind, o.BlindSpots)
	}
	if got := overview.DescribeFleet(o); got != "6 nodes: 5 present, 1 resting" {
		t.Error(got)
	}
}

// Metrics that were received before a rule forbade them are hidden, and the overview explains why.
func TestForbiddenMetricsAreHidden(t *testing.T) {
	for _, c := range []struct {
		why             string
		change          func(*world)
		figures, listed bool // expected contents of a poll reply
	}{
		{"capped epsilon", func(w *world) { w.State.Policy.Epsilon = "3" }, false, false},
		{"requires secure aggregation", func(w *world) { w.State.Policy.Masks.HideAmong = 3 }, false,
			false},
		{"is masked or private", func(w *world) { protect(w.job, masked) }, true, true},
		{"is masked or private", func(w *world) { protect(w.job, private) }, true, true},
		{"was deleted", func(w *world) { delete(w.State.Jobs, "daily") }, true, true},
		{"is masked or private", func(w *world) {
			protect(w.submit("next", day, &choirv1.JobSpec{Model: "buy"}), masked)
			w.release("next", day)
		}, true, true},
		{"serves a protected release", func(w *world) {
			protect(w.job, masked)
			w.submit("next", day, &choirv1.JobSpec{Model: "buy"})
			w.release("next", day)
		}, true, true},
		{"its rows are protected", func(w *world) {
			for _, n := range w.Nodes {
				n.Report.Models[0].VerifiedOnly = true
			}
		}, true, false},
	} {
		w := newWorld()
		degradation(w.Nodes...)
		w.drift(w.Nodes[0], "price", day)
		w.Nodes[0].Report.OddColumns = []*choirv1.OddColumn{{Job: "daily", Column: "age"}}
		c.change(w)
		report := w.assess()
		reported, _ := report.Node("n0")
		o := report.Overview
		text := strings.Join(lines(o.Concerns), "\n")
		if m := o.Models[0]; m.Live != nil || m.Curve != nil || len(reported.Models) > 0 ||
			!strings.Contains(m.Blind, c.why) || len(o.BlindSpots) == 0 ||
			strings.Contains(text, "quality:") || strings.Contains(text, "drift:") {
			t.Errorf("%s: %v, and n0 tells %v", c.why, o, reported)
		}
		listed := ProtectedModels(w.State, map[string]uint64{"buy": 2}, nil)
		if (WhyNoMetrics(w.State) == "") != c.figures || (listed != nil) != c.listed {
			t.Errorf("%s: polls say %q and %q", c.why, WhyNoMetrics(w.State), listed)
		}
	}
}

func TestAPlainReleaseOutlivesItsJob(t *testing.T) {
	w := newWorld()
	delete(w.State.Jobs, "daily")
	w.State.Releases["buy"][1].WasPlain = true
	degradation(w.Nodes...)
	got := lines(w.assess().Overview.Concerns)
	if len(got) != 1 || !matches(got[0], "quality: *retrain with") {
		t.Errorf("%q", got)
	}
	if listed := ProtectedModels(w.State, map[string]uint64{"buy": 2}, nil); listed != nil {
		t.Errorf("polls protect %q", listed)
	}
}

func TestNoFixBringsBackADeletedRelease(t *testing.T) {
	w := newWorld()
	w.release("daily", 8*day).Canary = state.Canary{Percent: 10, After: 2}
	w.State.Releases["buy"][1].Deleted = true
	got := lines(w.assess().Overview.Concerns)
	if len(got) != 1 || strings.Contains(got[0], "rollback") {
		t.Errorf("%q", got)
	}
}

func TestUnidentifiedModelsAreProtected(t *testing.T) {
	w := newWorld()
	got := ProtectedModels(w.State, map[string]uint64{"buy": 7, "other": 1}, nil)
	if !slices.Equal(got, []string{"buy", "other"}) {
		t.Errorf("unknown releases: %q", got)
	}
	protect(w.job, masked)
	got = ProtectedModels(w.State, nil, []*choirv1.ReleaseRef{{Model: "buy", Version: 2}})
	if len(got) != 1 {
		t.Errorf("an offered release: %q", got)
	}
}

// Nodes can report problems as free text, but cannot make the overview arbitrarily long.
func TestAlertsAreBoundedAndSorted(t *testing.T) {
	w := newWorld()
	w.Nodes = nil
	for i := range 500 {
		w.enrol(fmt.Sprintf("n%03d", i))
		n := w.Nodes[i]
		n.Report.Damage, n.Condition.DiskLow = fmt.Sprint("damage ", i), true
		w.drift(n, fmt.Sprint("column", i), day)
	}
	w.Replicas[0].ExpiresMs = w.ago(-day)
	report := w.assess()
	all := report.Overview.Concerns
	if disk := all[len(all)-1]; len(all) != 2*(maxAlertsPerKind+1)+2 || !all[0].Critical ||
		disk.NodeCount != 500 || len(disk.Nodes) != maxNamedNodes {
		t.Errorf("%q", lines(all))
	}
	if _, own := report.Node("n499"); len(own) != 3 {
		t.Errorf("n499 has %q", lines(overview.Messages(own)))
	}
}

// A canary release without counts raises an alert immediately.
func TestCanaryWithoutCounts(t *testing.T) {
	withhold := func(w *world, gets bool, spare int) {
		r, _ := w.State.Newest("buy")
		for _, n := range w.Nodes {
			if r.Gets(n.Name) != gets {
				continue
			}
			if spare--; spare < 0 {
				n.Condition.Withheld = "its rows are protected"
			}
		}
	}
	for want, change := range map[string]func(*world){
		"counts: an officer requires secure aggregation": func(w *world) {
			w.State.Policy.Masks.HideAmong = 2
		},
		"counts: an officer has capped epsilon":      func(w *world) { w.State.Policy.Epsilon = "3" },
		"for release 3: the release's job is masked": func(w *world) { protect(w.job, masked) },
		"for release 2: the release's job is masked or private": func(w *world) {
			protect(w.submit("old", day, &choirv1.JobSpec{Model: "other"}), private)
			w.State.Releases["buy"][1].Job = "old"
		},
		"no node with release 3 sends": func(w *world) { withhold(w, true, 0) },
		"no node with release 2 sends": func(w *world) { withhold(w, false, 0) },
		"":                             func(w *world) { withhold(w, true, 1); withhold(w, false, 1) },
	} {
		w := newWorld()
		w.release("daily", time.Hour).Canary = state.Canary{Percent: 50, After: 2,
			Last: state.Digest{128}}
		for _, n := range w.Nodes {
			n.Report.Predicts = true
		}
		change(w)
		got := ""
		for _, c := range w.assess().Overview.Concerns {
			if c.Kind == overview.Canary {
				got = c.Text + "; " + c.Cure
			}
		}
		fix := "run choir model promote buy --force; or run choir model rollback buy --to 2"
		if !strings.Contains(got, want) || strings.HasSuffix(got, fix) != (want != "") {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
