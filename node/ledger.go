package node

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/mechanism"
	"choir.example/internal/sealedfile"
	"choir.example/internal/setting"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/succession"
	"choir.example/node/store"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Policy says in which jobs the owner lets a node take part. The zero value allows all.
type Policy struct {
	// example admits only differentially private jobs; setting epsilon or user implies it
	Protect string `json:"protect,omitempty" yaml:"protect"`
	// column whose users jobs must protect; without it they must protect single rows
	User string `json:"user,omitempty" yaml:"user"`
	// privacy budget of each row in all jobs together, ever
	Epsilon float64 `json:"epsilon,omitempty" yaml:"epsilon" usual:"no limit"`
	// delta at which that epsilon holds
	Delta float64 `json:"delta,omitempty" yaml:"delta" usual:"1e-5"`
	// shared counts jobs with shared noise at their own epsilon, which holds if the pinned peers are
	// honest; it needs peers. With own they cost the higher epsilon without honest peers
	Noise string `json:"noise,omitempty" yaml:"noise" usual:"own"`
	// the node declines jobs whose minimum_cohort is smaller
	MinimumCohort uint32 `json:"minimum_cohort,omitempty" yaml:"minimum_cohort"`
	// masked admits only jobs with secure aggregation; hide_among, colluders or peers imply it
	Updates string `json:"updates,omitempty" yaml:"updates"`
	// the node declines jobs that hide its update among fewer honest nodes
	HideAmong int `json:"hide_among,omitempty" yaml:"hide_among" usual:"2"`
	// the node declines jobs that allow for fewer nodes that help lying coordinators
	Colluders mechanism.Colluders `json:"colluders,omitempty" yaml:"colluders" usual:"1"`
	// file with a line from choir node fingerprint for each peer that the node counts on; it counts
	// all other nodes as colluders. It is read again for each round
	Peers string `json:"peers,omitempty" yaml:"peers"`
}

func (p Policy) protects() bool {
	return p.Protect == fedavg.ProtectExample || p.Epsilon > 0 || p.User != ""
}

// Overlap returns what becomes of an import that overlaps an earlier one without a key. Unless the
// owner has chosen, a policy of privacy refuses it: each copy of a row would cost epsilon again.
func (p Policy) Overlap(chosen store.Overlap) store.Overlap {
	if chosen == "" && p.protects() {
		return store.OverlapRefuse
	}
	return chosen
}

func (p Policy) delta() float64 { return cmp.Or(p.Delta, 1e-5) }

// trustsPeers reports whether the owner counts on the noise of pinned peers.
func (p Policy) trustsPeers() bool { return p.Noise == mechanism.SharedNoise }

func (p Policy) check() error {
	switch {
	case p.Noise != "" && p.Noise != mechanism.OwnNoise && !p.trustsPeers():
		return setting.Errorf("Policy.Noise", " is %.40q, want own or shared", p.Noise)
	case p.trustsPeers() && !p.pinned():
		return setting.Errorf("Policy.Noise", " is shared, which needs policy.peers: a lying "+
			"coordinator could fill a group with nodes that add no noise")
	}
	if p.Protect != "" && p.Protect != fedavg.ProtectExample &&
		(p.Protect != fedavg.ProtectNone || p.protects()) {
		return setting.Errorf("policy.protect",
			" is %.40q, want example, or none without epsilon and user", p.Protect)
	}
	return cmp.Or(setting.Within("policy.epsilon", p.Epsilon, 0, 1000),
		setting.Within("policy.delta", p.delta(), 1e-12, mechanism.MaxDelta), p.checkUpdates())
}

// forbidden returns a refusal by the policy. It says nothing about rows, so coordinators hear it.
func forbidden(format string, args ...any) error {
	text := "its owner's policy " + fmt.Sprintf(format, args...)
	return refusal.New(text, text)
}

// allows refuses a job whose settings are weaker than the policy.
func (p Policy) allows(job *choirv1.JobSpec, privacy fedavg.Privacy) error {
	switch {
	case job.MinimumCohort < p.MinimumCohort:
		return forbidden("wants a minimum_cohort of %d, and the job has %d", p.MinimumCohort,
			job.MinimumCohort)
	case p.protects() && !privacy.Protects():
		return forbidden("wants protect: example")
	case p.protects() && privacy.User != p.User: // the epsilon of one unit is not that of another
		return forbidden("counts epsilon for user: %q, and the job for %.60q", p.User, privacy.User)
	}
	return nil
}

const ledgerFile = "ledger"

// ledger has what a node has paid in private jobs, in a sealed file. It trusts no coordinator: the
// node computes each price itself, and pays before anything leaves.
type ledger struct {
	file    sealedfile.File
	journal *journal // knows the latest jobs without protection; may be nil

	changing sync.Mutex // held from reading the books until their next state is saved
	mu       sync.Mutex // guards books
	books    books
}

type books struct {
	Spent dp.Price `json:"spent"` // against everybody
	// the same if pinned peers were honest; zero until the owner's consent has saved something
	Honest dp.Price `json:"honest,omitzero"`
	// what the rows of single days have paid beyond these two; their Base is unused
	Days       dp.Account         `json:"days,omitzero"`
	HonestDays dp.Account         `json:"honest_days,omitzero"`
	Jobs       map[string]account `json:"jobs"` // by accountKey
	// jobs without protection that the journal may forget
	Unprotected []string          `json:"unprotected,omitempty"`
	Estate      succession.Estate `json:"estate,omitzero"`
}

// A cost is a price against everybody, and if the peers that the owner trusts are honest.
type cost struct{ alone, honest dp.Price }

func (c cost) add(d cost) cost    { return cost{c.alone.Add(d.alone), c.honest.Add(d.honest)} }
func (c cost) times(n int64) cost { return cost{c.alone.Times(n), c.honest.Times(n)} }

// totals are a node's accounts against everybody, and if the peers that it trusts are honest.
type totals struct{ alone, honest dp.Account }

func (b books) totals() totals {
	t := totals{b.Days, b.HonestDays}
	t.alone.Base, t.honest.Base = b.Spent, cmp.Or(b.Honest, b.Spent)
	return t
}

// with returns the books with other totals.
func (b books) with(t totals) books {
	if b.Spent, b.Honest = t.alone.Base, t.honest.Base; b.Honest == b.Spent {
		b.Honest = dp.Price{}
	}
	b.Days, b.HonestDays = t.alone, t.honest
	b.Days.Base, b.HonestDays.Base = dp.Price{}, dp.Price{}
	return b
}

// A charge is a price for the rows of some days.
type charge struct {
	days  dp.Window // zero: all rows
	price cost
	rest  cost // the most that its job can still cost a row, this price included
}

func (t totals) begin(c charge) totals {
	return totals{t.alone.Begin(t.alone.Base.Add(c.rest.alone)),
		t.honest.Begin(t.honest.Base.Add(c.rest.honest))}
}

func (t totals) pay(c charge) totals {
	t = t.begin(c)
	return totals{t.alone.Pay(c.days, c.price.alone, 1), t.honest.Pay(c.days, c.price.honest, 1)}
}

// costs returns what a job costs once, and for each training. Without the owner's consent only the
// node's own share of the noise counts, also after a later consent: peers may not have been pinned.
func (p Policy) costs(job fedavg.Privacy) (entry, round cost) {
	entry.alone, round.alone = dp.Prices(mechanism.Alone(job))
	entry.honest, round.honest = entry.alone, round.alone
	if p.trustsPeers() {
		_, round.honest = dp.Prices(job)
	}
	return entry, round
}

type account = succession.Job

// openLedger refuses a damaged file, because a new one would give the budget back.
func openLedger(dir string, box *seal.Box) (*ledger, error) {
	l := &ledger{file: sealedfile.In(dir, ledgerFile, box)}
	if err := l.file.ReadJSON(&l.books); err != nil {
		return nil, fmt.Errorf("privacy ledger: %w; put back a copy of %s: removing it forgets "+
			"what was spent", err, l.file.Path)
	}
	return l, nil
}

// read returns the books, which the caller must not change.
func (l *ledger) read() books {
	if l == nil {
		return books{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.books
}

// affords refuses a charge that would take the rows of some day past the policy's epsilon.
func (l *ledger) affords(c charge, p Policy) error {
	if err := l.read().mayPay(c.days); err != nil {
		return err
	}
	t := l.read().totals().begin(c)
	all, price := t.alone, c.price.alone
	if p.trustsPeers() {
		all, price = t.honest, c.price.honest
	}
	if p.Epsilon == 0 || all.Affords(c.days, price, dp.Budget(p.Epsilon, p.delta())) {
		return nil
	}
	if would := all.Pay(c.days, price, 1).Epsilon(p.delta()); would > p.Epsilon {
		return forbidden("allows epsilon %v, and this would make %.2f", p.Epsilon, would)
	}
	return forbidden("allows epsilon %v, and this would pass it at the Rényi order that its first "+
		"job has fixed", p.Epsilon)
}

// pay saves a charge with the job's account.
func (l *ledger) pay(c charge, key string, a account) error {
	return l.change(func(old books) (books, error) {
		next := old.with(old.totals().pay(c))
		next.Jobs, next.Unprotected = map[string]account{}, l.unprotected()
		maps.Copy(next.Jobs, old.Jobs)
		next.Jobs[key] = a
		return next, old.mayPay(c.days) // a restore or a retirement may have come during the training
	})
}

// change saves what edit makes of the books, unless it fails.
func (l *ledger) change(edit func(books) (books, error)) error {
	l.changing.Lock()
	defer l.changing.Unlock()
	next, err := edit(l.read())
	if err != nil {
		return err
	}
	next.Estate.Serial++
	if err := l.file.WriteJSON(next); err != nil {
		return fmt.Errorf("privacy ledger: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.books = next
	return nil
}

// Spent is what a node has paid in all private jobs together.
type Spent struct {
	Epsilon float64 `json:"epsilon"`
	Delta   float64 `json:"delta"`
	Jobs    int     `json:"jobs"`
	Policy  Policy  `json:"policy"`
	// jobs that Epsilon does not cover: those without protection, as far as the node remembers, and
	// private ones that are not known to protect the policy's user
	Unprotected int `json:"unprotected_jobs"`
	OtherUnit   int `json:"other_unit_jobs"`
	// Epsilon if pinned peers were honest; 0 unless the owner's consent to shared noise lowered it
	HonestPeers float64 `json:"epsilon_honest_peers,omitempty"`
	// nil without jobs that have a window. With them, Epsilon is that of the day that has spent most
	Days *SpentDays `json:"days,omitempty"`
	// nil unless the node has restored another's rows, or has retired
	Standing *Standing `json:"standing,omitempty"`
}

// SpentDays is what rows have spent, by the day on which they came.
type SpentDays struct {
	Periods []SpentPeriod `json:"periods"`             // oldest first, at least one
	NewRows float64       `json:"epsilon_of_new_rows"` // what the jobs without a window cost
}

// SpentPeriod is what each row has spent whose key first reached the node on one of some UTC days.
type SpentPeriod struct {
	First   string  `json:"first_day"` // such as 2026-12-31
	Last    string  `json:"last_day"`
	Epsilon float64 `json:"epsilon"`
}

// spent is nil without private jobs, unless the policy is about more than masks.
func (l *ledger) spent(p Policy) *Spent {
	b := l.read()
	noise := p
	noise.Updates, noise.HideAmong, noise.Colluders, noise.Peers = "", 0, 0, ""
	if len(b.Jobs) == 0 && noise == (Policy{}) {
		return nil
	}
	t := b.totals()
	s := &Spent{Epsilon: min(t.alone.Epsilon(p.delta()), math.MaxFloat32), Delta: p.delta(),
		Jobs: len(b.Jobs), Policy: p, Unprotected: len(l.unprotected())}
	if honest := min(t.honest.Epsilon(p.delta()), math.MaxFloat32); honest < s.Epsilon {
		s.HonestPeers = honest
	}
	for _, period := range t.alone.Periods(p.delta()) {
		if s.Days == nil {
			s.Days = &SpentDays{NewRows: min(b.Spent.Epsilon(p.delta()), math.MaxFloat32)}
		}
		s.Days.Periods = append(s.Days.Periods, SpentPeriod{period.From.String(),
			(period.To - 1).String(), min(period.Epsilon, math.MaxFloat32)})
	}
	for _, a := range b.Jobs {
		if p.protects() && a.User != p.User {
			s.OtherUnit++
		}
	}
	return s
}

// unprotected returns the jobs to which the node has sent updates without noise.
func (l *ledger) unprotected() []string {
	jobs := slices.Clone(l.read().Unprotected)
	if l != nil && l.journal != nil {
		for _, sent := range l.journal.all() {
			if sent.Mechanism == "none" && !slices.Contains(jobs, sent.Job) {
				jobs = append(jobs, sent.Job)
			}
		}
	}
	return jobs
}

// hidesRows reports whether the node's rows are protected, by its policy or since its first private
// or masked job. Then no refusal or report may tell of them, whatever job or model it is about.
func (w *trainer) hidesRows() bool {
	b := w.ledger.read()
	return w.policy.protects() || len(b.Jobs)+len(b.Days.Daily) > 0 || b.Spent != dp.Price{} ||
		b.Estate.Guards() || w.policy.masks().On || w.records.Any()
}
