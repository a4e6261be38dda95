package audit

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/protect"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

const (
	firstDay           dp.Day = 20_000
	overJob, overTotal        = "the job's epsilon", "the federation's cap on epsilon"
)

// flat returns a price that is the same at every Rényi order.
func flat(units int64) dp.Price { return dp.Price(slices.Repeat([]int64{units}, dp.Orders)) }

// flatTerms returns the terms of a job with an entry price of 25 and a round price of 10. Each
// row's budget covers the entry and the given number of rounds.
func flatTerms(job string, window int, rounds int64) *JobTerms {
	entry, round, budget := flat(25), flat(10), flat(25+10*rounds)
	return &JobTerms{Job: job, Privacy: fmt.Sprintf(`{"protect":"example","window":%d}`, window),
		EntryPrice: entry[:], RoundPrice: round[:], Budget: budget[:]}
}

func dated(d dp.Day) *Dated { return &Dated{TimeMS: d.Start().UnixMilli() + 1} }

func capOf(limit dp.Price) *Decision { return &Decision{Action: DecidePolicy, Cap: limit[:]} }

func ledgerOf(records ...Record) (l Ledger) {
	for _, r := range records {
		l.Read(r)
	}
	return l
}

// run opens a round for node a, if the ledger allows it.
func (l *Ledger) run(job string, round uint64) bool {
	if l.Refuses(job, "a", round) != "" {
		return false
	}
	l.Read(&RoundOpened{Job: job, Round: round, Cohort: []string{"a"}})
	return true
}

func reopened(t *testing.T, l Ledger) Ledger {
	var read Ledger
	err := json.Unmarshal([]byte(jsonOf(l)), &read)
	if err == nil {
		read, err = read.Open(l.day)
	}
	if err != nil {
		t.Fatal(err)
	}
	return read
}

func jsonOf(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

// Jobs with and without windows invite random nodes. The ledger must agree with a naive table of
// nodes and days on who may be invited and how much each day has been charged, including after
// snapshots.
func TestLedgerAgainstTableOfDays(t *testing.T) {
	const days, limit, most = 24, 200, 6
	windows, nodes := []int{0, 0, 3, 5}, []string{"a", "b", "c"}
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 0))
		l := ledgerOf(&ProtocolAdopted{3}, capOf(flat(limit)))
		for j, w := range windows {
			l.Read(flatTerms(fmt.Sprint(j), w, most))
		}
		var paid [3][days]int64
		var rounds [4][3][days]int64
		var entered [4][3]bool
		var next [4]uint64
		for step := range 60 {
			day, j := 5+step/4, r.IntN(4)
			from, to, price := day+1-windows[j], day+1, int64(10)
			if windows[j] == 0 {
				from, to = 0, days
			}
			open := &RoundOpened{Job: fmt.Sprint(j), Round: next[j]}
			l = l.After(dated(firstDay + dp.Day(day)))
			for n, node := range nodes {
				cost, want := price*int64(min(open.Round, 1)), ""
				if open.Round == 0 || windows[j] == 0 && !entered[j][n] {
					cost += 25
				}
				if open.Round > 0 && slices.Max(rounds[j][n][from:to]) == most {
					want = overJob
				} else if slices.Max(paid[n][from:to])+cost > limit {
					want = overTotal
				}
				if got := l.Refuses(open.Job, node, open.Round); got != want {
					t.Fatalf("seed %d, step %d: %s passes %q, want %q", seed, step, node, got, want)
				}
				if want == "" && r.IntN(4) > 0 {
					open.Cohort, entered[j][n] = append(open.Cohort, node), true
					for d := from; d < to; d++ {
						paid[n][d], rounds[j][n][d] = paid[n][d]+cost, rounds[j][n][d]+int64(min(open.Round, 1))
					}
				}
			}
			old, was := l, l.Of("a").On(firstDay+dp.Day(day))
			l, next[j] = l.After(open), next[j]+1
			if old.Of("a").On(firstDay+dp.Day(day)) != was ||
				old.sumOf("a").On(firstDay+dp.Day(day)) != was {
				t.Fatalf("seed %d, step %d: After changes the old ledger", seed, step)
			}
			if step%25 == 24 {
				l = reopened(t, l)
			}
		}
		for n, node := range nodes {
			for d, want := range paid[n] {
				if got := l.Of(node).On(firstDay + dp.Day(d)); got != flat(want) {
					t.Fatalf("seed %d: day %d of %s has paid %d, want %d", seed, d, node, got[0], want)
				}
			}
			if l.Spent(node) != flat(slices.Max(paid[n][:])) {
				t.Errorf("seed %d: Spent is not the most of a day", seed)
			}
		}
	}
}

// Opening a round reads only its own job's account. The test deletes the other accounts to prove
// it.
func TestLedgerSumsNoJobTwice(t *testing.T) {
	l := ledgerOf(&ProtocolAdopted{3}, capOf(flat(35*20)))
	for j := range 21 {
		job := fmt.Sprint(j)
		l = l.After(flatTerms(job, 0, 1))
		if got := l.Refuses(job, "a", 1); (got != "") != (j == 20) {
			t.Fatalf("job %d passes %q", j, got)
		}
		l = l.After(&RoundOpened{Job: job, Round: 1, Cohort: []string{"a", "b"}})
		l.Accounts[job] = nil
	}
	if l.totals["a"] != l.totals["b"] {
		t.Error("nodes with the same history do not share their sum")
	}
}

func TestFurtherAttemptIsFreeOnlyOnTheSameDay(t *testing.T) {
	l := ledgerOf(flatTerms("j", 3, 9))
	for _, c := range []struct {
		day   dp.Day
		round uint64
		want  [4]int64 // charges per day, starting two days before firstDay
	}{
		{0, 0, [4]int64{25, 25, 25, 0}},
		{0, 0, [4]int64{25, 25, 25, 0}},
		// the statistics are charged again, at the price of three rounds
		{1, 0, [4]int64{25, 55, 55, 55}},
		{1, 1, [4]int64{25, 65, 65, 65}},
		{1, 1, [4]int64{25, 65, 65, 65}},
		{0, 1, [4]int64{35, 75, 75, 65}}, // a new leader's clock is behind
	} {
		l.Read(dated(firstDay + c.day))
		l.run("j", c.round)
		for d, want := range c.want {
			if got := l.Of("a").On(firstDay - 2 + dp.Day(d)); got != flat(want) {
				t.Fatalf("after round %d on day %d, day %d has paid %d, want %d",
					c.round, c.day, d-2, got[0], want)
			}
		}
	}
}

// daily is a job that runs two rounds a day, with a window of 30 days.
type daily struct {
	Ledger
	trained, planned uint64
}

// live runs as many of a day's rounds as the ledger allows, and returns how many ran.
func (j *daily) live(day dp.Day) (n int) {
	if j.trained == j.planned {
		j.planned += 2
	}
	for j.trained < j.planned && j.On(day).Refuses("j", "a", j.trained+1) == "" {
		j.trained, n = j.trained+1, n+1
		j.Ledger = j.After(dated(day)).After(&RoundOpened{Job: "j", Round: j.trained,
			Cohort: []string{"a"}})
	}
	return n
}

// The job runs for two years, under a cap that equals what one row spends during its time in the
// window. Each restore from a backup loses some days of the log. The ledger must never show less
// than rows have really spent, and the job must keep running.
func TestDailyJobSurvivesRestores(t *testing.T) {
	const limit = 25 + 10*60
	j := daily{Ledger: ledgerOf(&ProtocolAdopted{3}, capOf(flat(limit)), dated(firstDay),
		flatTerms("j", 30, 60))}
	j.run("j", 0)
	// days lost, keyed by the day of the backup
	lost := map[dp.Day]dp.Day{100: 0, 200: 1, 300: 7, 400: 45}
	var backup daily
	var truth dp.Counts
	rounds, restore := 0, dp.Day(-1)
	for d := range dp.Day(730) {
		n := j.live(firstDay + d)
		truth = truth.Add(dp.Window{From: firstDay + d - 29, To: firstDay + d + 1}, int64(n))
		rounds += n
		if n != 2 && (d < 100 || d > 520) {
			t.Fatalf("day %d has %d rounds", d, n)
		}
		if days, ok := lost[d]; ok {
			backup, restore = j, d+days
		}
		if d == restore {
			j = backup
			j.Ledger = j.After(&Restored{TimeMS: dated(firstDay + d).TimeMS}).After(
				&WrittenOff{Job: "j", After: j.trained, To: j.planned, Nodes: []string{"a", "a"},
					EveryMS: 24 * 3600e3, EveryRounds: 2})
			if j.Of("a").On(firstDay+d+1) != (dp.Price{}) {
				t.Errorf("the restore on day %d charges the next day", d)
			}
		}
	}
	for d := firstDay - 29; d < firstDay+730; d++ {
		if paid := j.Of("a").On(d)[0]; paid < 10*truth.On(d) || paid > limit {
			t.Fatalf("day %d was in %d rounds, and has paid %d", d-firstDay, truth.On(d), paid)
		}
	}
	if size := len(jsonOf(j.Ledger)); rounds < 2*(730-60) || size > 5000 {
		t.Errorf("%d rounds in two years, and a ledger of %d bytes", rounds, size)
	}
	t.Logf("%d rounds of 1460", rounds)
}

func TestDamagedLedgerDoesNotOpen(t *testing.T) {
	for _, text := range []string{`{"Cap":[1]}`, `{"Accounts":{"j":null}}`, `{"First":{"a":"j"}}`,
		`{"Accounts":{"j":{"Window":3,"Paid":{"a":{}}}}}`, `{"Accounts":{"j":{"Window":-1}}}`,
		`{"Accounts":{"j":{"Window":3,"Paid":{"a":{}},"Days":{"a":null}}}}`,
		`{"Accounts":{"j":{"Paid":{"a":{}},"Days":{"a":{}}}}}`} {
		var l Ledger
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Fatal(err)
		}
		if _, err := l.Open(0); err == nil {
			t.Errorf("%s opens", text)
		}
	}
}

// privateLog is a log in which nodes m, n and o run private jobs under a cap.
type privateLog struct {
	*federation
	records []Record
}

func newPrivateLog(t *testing.T, epsilon float64, before ...Record) *privateLog {
	f := found(t, 1, "a")
	olga := f.key()
	f.genesis.Officers = [][32]byte{seal.KeyFingerprint(olga.Public().(ed25519.PublicKey))}
	d := &Decision{Cluster: "shop", Number: 1, Officer: "olga", Action: DecidePolicy}
	d.SetCap(epsilon, 1e-5)
	d.Sign(olga)
	all := f.story()
	enrolled := slices.IndexFunc(all, func(r Record) bool { return r.Kind() == kindIncident })
	return &privateLog{f, slices.Concat(all[:enrolled], before, []Record{d})}
}

func (s *privateLog) submit(t *testing.T, job string, p fedavg.Privacy, rounds int) {
	p.Protect = "example"
	p, err := protect.Plan(p, rounds)
	if err != nil {
		t.Fatal(err)
	}
	entry, round, budget := dp.Charges(p)
	s.records = append(s.records, &JobSubmitted{job, dig(1)}, &JobTerms{Job: job, Spec: dig(1),
		Rounds: 1, MinimumCohort: 2, Privacy: jsonOf(p), EntryPrice: entry[:], RoundPrice: round[:],
		Budget: budget[:]})
}

// train appends a complete round of a job that started without a statistics round.
func (s *privateLog) train(job string, round uint64) {
	for _, r := range s.round(round, 1, roundTraining, "m n o") {
		reflect.ValueOf(r).Elem().FieldByName("Job").SetString(job)
		if b, ok := r.(*BatchAccepted); ok {
			for i := range b.Accepted {
				copy(b.Accepted[i].Update[8:], job)
			}
		}
		s.records = append(s.records, r)
	}
}

func (s *privateLog) check(t *testing.T, want string) Report {
	t.Helper()
	r := s.verify(s.bundle(s.records))
	if _, got := failed(r); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%q, want %q", got, want)
	}
	return r
}

// The second job fits under the cap only if the Rényi order is chosen after the fact, which
// protocol 3 forbids. A protocol 2 log still verifies. After an upgrade, its reported spending is
// unchanged, and the next charge is subject to the new rule.
func TestOrderIsFixedFromProtocol3(t *testing.T) {
	logOf := func(before ...Record) *privateLog {
		s := newPrivateLog(t, 3, before...)
		s.submit(t, "calm", fedavg.Privacy{Epsilon: 1, SampleRate: 1, Steps: 1}, 1)
		s.train("calm", 1)
		s.submit(t, "sharp", fedavg.Privacy{Epsilon: 2.8, SampleRate: .002, Steps: 1}, 2)
		s.train("sharp", 1)
		return s
	}
	logOf(&ProtocolAdopted{3}).check(t, "node m would exceed "+overTotal)
	old := logOf()
	spent := old.check(t, "").Spending
	old.records = append(old.records, &ProtocolAdopted{3})
	if now := old.check(t, "").Spending; len(now) != 3 || now[0].Epsilon < 2 ||
		!reflect.DeepEqual(now, spent) {
		t.Errorf("the upgrade turns %v into %v", spent, now)
	}
	old.train("sharp", 2)
	old.check(t, "node m would exceed "+overTotal)
	old = logOf()
	old.train("sharp", 2)
	old.check(t, "")
}

func TestVerifyDerivesWindowsFromTermsAndDates(t *testing.T) {
	for want, days := range map[string][]dp.Day{ // the days of four rounds; 0 keeps the date
		"": {1, 0, 4, 0},
		"round 3 of job j: node m would exceed " + overJob: {1, 0, 3, 0},
		"round 4 of job j: node m would exceed " + overJob: {1, 0, 4, 2},
		"round 1 of job j: node m would exceed any budget": {0, 1, 4, 0},
	} {
		s := newPrivateLog(t, 8, &ProtocolAdopted{3})
		s.submit(t, "j", fedavg.Privacy{Epsilon: 3, SampleRate: 1, Steps: 1, Window: 3}, 2)
		for i, d := range days {
			if d > 0 {
				s.records = append(s.records, &Dated{noon.Add(time.Duration(d) * 24 * time.Hour).UnixMilli()})
			}
			s.train("j", uint64(i+1))
		}
		s.check(t, want)
	}
}

func TestWriteOffKeepsTheRecurrenceOfTheTerms(t *testing.T) {
	terms := flatTerms("j", 30, 60)
	terms.Scope = Scope{EveryMS: 1000, EveryRounds: 2}
	for every, ok := range map[[2]uint64]bool{{1000, 2}: true, {0, 0}: false, {2000, 2}: false,
		{1000, 1}: false} {
		h := &history{ledger: ledgerOf(terms), uncharged: map[string]bool{"j": true},
			jobs: map[string]*jobHistory{"j": {terms: terms}}}
		r, err := Decode(Encode(&WrittenOff{Job: "j", EveryMS: every[0], EveryRounds: every[1]}))
		if err != nil {
			t.Fatal(err)
		}
		if err := h.writeOff(r.(*WrittenOff)); (err == nil) != ok {
			t.Errorf("a rest of %d ms and %d rounds: %v", every[0], every[1], err)
		}
	}
}

func TestRootOfIsTheRootOfTheLog(t *testing.T) {
	var records [][]byte
	for i := range 40 {
		if rootOf(records) != NewLog(records).Root() {
			t.Fatalf("the roots of %d records differ", i)
		}
		records = append(records, []byte{byte(i)})
	}
}

// Read modifies sums in place, even sums that several nodes have shared. It must give the same
// result as After, and must not modify values that Of returned earlier.
func TestReadInPlaceIsAfter(t *testing.T) {
	tier.Long.Require(t)
	nodes := []string{"a", "b", "c", "d"}
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		var read, after Ledger
		add := func(record Record) { read.Read(record); after = after.After(record) }
		add(&ProtocolAdopted{3})
		add(capOf(flat(300)))
		for j, window := range []int{0, 3, 5} {
			add(flatTerms(fmt.Sprint(j), window, 6))
		}
		for step := range 40 {
			day, job := firstDay+dp.Day(step/3), fmt.Sprint(r.IntN(3))
			some := slices.DeleteFunc(slices.Clone(nodes), func(string) bool { return r.IntN(5) == 0 })
			given, was := read.Of("a"), after.Of("a").On(day)
			switch add(dated(day)); r.IntN(12) {
			case 0:
				add(&Restored{TimeMS: dated(day + 1).TimeMS})
				add(&WrittenOff{Job: job, After: uint64(step), To: uint64(step + 2), Nodes: some})
			case 1:
				add(&Succeeded{Succession: Succession{Node: "a", From: "b", Basis: BasisLog}})
			default:
				add(&RoundOpened{Job: job, Round: uint64(step / 2), Cohort: some})
			}
			if given.On(day) != was {
				t.Fatalf("seed %d, step %d: Read changes an account that Of has returned", seed, step)
			}
			for _, node := range nodes {
				if !reflect.DeepEqual(read.Of(node), after.Of(node)) ||
					read.Of(node).On(day) != read.sumOf(node).On(day) {
					t.Fatalf("seed %d, step %d: the sums of %s differ", seed, step, node)
				}
			}
		}
		if jsonOf(read) != jsonOf(after) {
			t.Fatalf("seed %d: the ledgers differ", seed)
		}
	}
}

func TestOnlyNewCentralJobsNeedApprovalUnderACap(t *testing.T) {
	price, budget := dp.Gaussian(10, 1), dp.Budget(3, 1e-5)
	terms := func(job, protect string) Record {
		return &JobTerms{Job: job, EntryPrice: price[:], RoundPrice: price[:], Budget: budget[:],
			Privacy: `{"protect":"` + protect + `","epsilon":3}`}
	}
	var l Ledger
	for _, r := range []Record{&ProtocolAdopted{5}, terms("stored", "node"), &ProtocolAdopted{6},
		terms("new", "node"), terms("local", "example")} {
		l.Read(r)
	}
	capped := l.After(&Decision{Action: DecidePolicy, Cap: budget[:]})
	for job, want := range map[string]bool{"stored": false, "new": true, "local": false} {
		if NeedsApproval(false, capped, job) != want || NeedsApproval(false, l, job) {
			t.Errorf("job %s: want %v under a cap, and false without one", job, want)
		}
	}
}
