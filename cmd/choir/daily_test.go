package main

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/fedavg"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/store"
)

// dailyDays returns the number of days for which the daily job runs.
func dailyDays() int { return tier.Size(24) }

// dailyWindow returns the job's window in days. The full window of 30 days is used only if the test
// runs for at least 120 days.
func dailyWindow() int {
	if dailyDays() >= 120 {
		return 30
	}
	return 3
}

const (
	dailyCap   = 8
	dailyShops = 3
	dailyRows  = 100    // for each shop and day
	dailyHeld  = 12_000 // rows reserved for public validation and for the last model's AUC
	aDay       = 24 * time.Hour
)

// A private job runs every day under an epsilon cap, while the coordinator and a shop are lost and
// restored. An independent count, which reads no ledger, checks that no row exceeds the cap. With
// the full window, the last model is nearly as good as that of the same job without privacy.
//
// Each day, the machines run only until the job is idle, because simulating idle time is slower
// than running rounds. CHOIR_TEST_PRIVACY adds privacy settings to the job, each preceded by a
// comma.
func TestDailyPrivateJob(t *testing.T) {
	tier.Costly.Require(t)
	var private, plain *daily
	t.Run("job", func(t *testing.T) {
		t.Run("private", func(t *testing.T) {
			private = runDaily(t, &daily{private: true, rows: dailyRows, keys: tier.Setting("PRIVACY")})
		})
		if dailyWindow() >= 30 {
			t.Run("plain", func(t *testing.T) { plain = runDaily(t, &daily{rows: dailyRows}) })
		}
	})
	if t.Failed() || private == nil {
		return
	}
	limit := private.maxEpsilon()
	t.Logf("%d days: %d rows counted, most epsilon of a row %.4f", dailyDays(),
		len(private.read), limit)
	if limit > dailyCap || limit < dailyCap-.5 {
		t.Errorf("the most that a row has spent is %.4f, want just below %d", limit, dailyCap)
	}
	if want := dailyDays() - 4*private.restores - 1; private.runs < want {
		t.Errorf("%d runs, want at least %d", private.runs, want)
	}
	if plain != nil && private.auc < plain.auc-.03 {
		t.Errorf("the private model is %.4f worse, want at most .03", plain.auc-private.auc)
	}
}

// dailyLabel is a label that replaces a session's purchase label.
type dailyLabel struct {
	column string // the column's definition in the schema
	draw   func(rng *rand.Rand, price float64, bought bool) string
}

var dailyLabels = map[string]*dailyLabel{
	"number": {"kind: numeric, min: 0, max: 32", func(rng *rand.Rand, price float64, _ bool) string {
		if rng.Float64() < .75 { // so the median is 0 for every session
			return "0"
		}
		return fmt.Sprintf("%.2f", math.Sqrt(price))
	}},
	"category": {"kind: category, categories: [none, small, large]",
		func(rng *rand.Rand, price float64, bought bool) string {
			switch {
			case !bought:
				return "none"
			case price*rng.Float64() < 20:
				return "small"
			}
			return "large"
		}},
}

// After the last run, the mean prediction is within 15 % of the true value: the mean of a numeric
// label, or the frequency of each class. Plain clipping fails this test.
func TestOnlyPlainClippingBiasesDailyAnswers(t *testing.T) {
	tier.Quality.Require(t)
	check := func(name string, label *dailyLabel, keys string, want bool) {
		ratios := meanDailyRatios(t, name, label, keys)
		t.Logf("%s%s: mean answers over mean labels %.2f", name, keys, ratios)
		if right := slices.Min(ratios) >= .85 && slices.Max(ratios) <= 1.15; right != want {
			t.Errorf("%s%s: calibrated is %v, want %v", name, keys, right, want)
		}
	}
	// With plain clipping, the ratio for purchases is about 0.82. That case is not tested, because
	// noise would decide whether it is above or below 0.85.
	check("boolean", nil, "", true)
	for name, label := range dailyLabels {
		check(name, label, "", true)
		check(name, label, ", clipping: plain", false)
	}
}

// meanDailyRatios averages daily.ratios over several federations with many rows. In a single
// federation, noise changes the ratio of a rare class by about 7 %.
func meanDailyRatios(t *testing.T, name string, l *dailyLabel, keys string) []float64 {
	all := make([]daily, 6)
	t.Run(name+keys, func(t *testing.T) {
		for i := range all {
			all[i] = daily{private: true, draw: uint64(i), rows: 5 * dailyRows, keys: keys, label: l}
			t.Run(fmt.Sprint(i), func(t *testing.T) { runDaily(t, &all[i]) })
		}
	})
	if slices.ContainsFunc(all, func(d daily) bool { return d.ratios == nil }) {
		t.Fatal("a federation was not measured")
	}
	mean := make([]float64, len(all[0].ratios))
	for _, d := range all {
		for k, ratio := range d.ratios {
			mean[k] += ratio / float64(len(all))
		}
	}
	return mean
}

// daily is a federation with a daily job.
type daily struct {
	*life
	private  bool
	draw     uint64      // added to the seed
	rows     int         // rows that each shop imports per day
	keys     string      // extra privacy settings, each preceded by a comma
	label    *dailyLabel // nil means the purchase label
	privacy  fedavg.Privacy
	header   string
	sessions []string

	read map[dailyRow]dailyReads
	last [dailyShops]time.Time // when each shop last sent an update
	runs int
	auc  float64
	// ratios holds, for each class, the newest release's mean prediction divided by the mean label
	// on the test rows.
	ratios []float64
}

// dailyRow identifies a shop's row, regardless of the shop's current machine and node name.
type dailyRow struct {
	shop int
	key  string
}

// dailyReads counts the updates that a shop sent while a row was in the job's window.
type dailyReads struct{ statistics, trainings int }

func runDaily(t *testing.T, d *daily) *daily {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d.life, d.read = newLife(t, testseed.Of(t)+1+d.draw), map[dailyRow]dailyReads{}
		defer d.end()
		if fault := faultOf(d.run); fault != nil {
			t.Fatalf("%s\n%s", fault.text, strings.Join(d.story[max(len(d.story)-20, 0):], "\n"))
		}
		t.Logf("%d runs, mean answer over mean label %.2f", d.runs, d.ratios)
	})
	return d
}

func (d *daily) run() {
	d.generate()
	d.found()
	for day := range dailyDays() {
		morning := time.Now()
		for i, s := range d.shops {
			d.switchOn(s)
			d.export(i, day)
		}
		if day == 0 {
			d.submit()
		}
		d.awaitRest(day)
		for i, s := range d.shops {
			d.count(i, morning)
			s.stop()
			s.node = nil
		}
		if day == dailyDays()-1 {
			break
		}
		d.night(day)
	}
	if d.last[1].Sub(d.last[0]) > aDay {
		d.failf(ruleWorks, "the restored shop has sent nothing since %v", d.last[0])
	}
	d.measure()
	d.choir("audit export ./bundle")
	d.offline("audit verify ./bundle --root %s", d.root)
}

// offline runs a command that takes no context.
func (d *daily) offline(format string, args ...any) {
	line := strings.ReplaceAll(fmt.Sprintf(format, args...), "./", d.dir+"/")
	var messages strings.Builder
	if run(d.t.Context(), strings.Fields(line), &cli.Terminal{Out: &messages, Err: &messages}) != exitOK {
		d.failf(ruleWorks, "choir %s: %s", line, &messages)
	}
}

// generate creates the sessions for all days and adds a key column to their schema.
func (d *daily) generate() {
	n := dailyHeld + dailyDays()*d.rows*dailyShops
	d.offline("data generate shop --to ./shop --seed %d --sessions %d --users %d", d.seed, n, n/8)
	file, err := os.ReadFile(d.path("shop/sessions.csv"))
	d.must(err)
	lines := slices.Collect(strings.Lines(string(file)))
	d.header, lines = lines[0], lines[1:]
	var held []string
	for i, line := range lines {
		line = d.relabel(line)
		if (i+1)*dailyHeld/n > len(held) {
			held = append(held, line)
		} else {
			d.sessions = append(d.sessions, line)
		}
	}
	d.rng.Shuffle(len(held), func(i, j int) { held[i], held[j] = held[j], held[i] })
	d.write("public.csv", "%s%s", d.header, strings.Join(held[:2000], ""))
	d.write("test.csv", "%s%s", d.header, strings.Join(held[2000:], ""))
	schema, err := os.ReadFile(d.path("shop/shop.yaml"))
	d.must(err)
	label := "kind: boolean"
	if d.label != nil {
		label = d.label.column
	}
	d.write("schema.yaml", "%s", strings.NewReplacer("[session, ", "[",
		"purchase, kind: boolean", "purchase, "+label,
		"columns:\n", "columns:\n  - {name: session, key: true}\n").Replace(string(schema)))
}

// relabel replaces the purchase label, which is the last field of a session's line.
func (d *daily) relabel(line string) string {
	if d.label == nil {
		return line
	}
	cells := strings.Split(strings.TrimSpace(line), ",")
	price, err := strconv.ParseFloat(cells[slices.Index(strings.Split(d.header, ","), "price")], 64)
	d.must(err)
	cells[len(cells)-1] = d.label.draw(d.rng, price, cells[len(cells)-1] == "true")
	return strings.Join(cells, ",") + "\n"
}

func (d *daily) found() {
	d.foundCluster()
	if d.private {
		d.choir("cluster policy --officer required --epsilon %d --context ./olga", dailyCap)
	}
	for i := range dailyShops {
		d.shops = append(d.shops, &lifeShop{})
		d.install(d.shops[i], fmt.Sprint("n", i+1))
		d.choir("data schema --config ./%s.yaml ./schema.yaml", d.shops[i].name)
	}
}

// install gives a shop a new machine.
func (d *daily) install(s *lifeShop, name string) {
	*s = lifeShop{name: name}
	policy := ""
	if d.private {
		policy = fmt.Sprintf("policy: {epsilon: %d}\n", dailyCap)
	}
	d.write(name+".yaml", "name: %[1]s\ndir: %[1]s\n%s", name, policy)
	d.switchOn(s)
	s.stop()
	s.node = nil
}

// submit submits the job with the default number of rounds. The non-private job gets the same
// number of rounds, and its shops keep only the rows inside the window.
func (d *daily) submit() {
	const job = "name: daily\nschema: schema.yaml\nevery: 24h\nvalidation: public.csv\n" +
		"student_rows: 64\nstudent_epochs: 1\n"
	path := d.writeJobFile(job+"window: %dd\nprivacy: {protect: example, epsilon: %d%s}\n",
		dailyWindow(), dailyCap, d.keys)
	file, err := jobfile.Read(path, jobfile.Overrides{}, io.Discard)
	d.must(err)
	settings, err := jobspec.Settings(file.Spec)
	d.must(err)
	d.privacy = settings.Privacy
	if !d.private {
		d.writeJobFile(job+"rounds: %d\n", file.Spec.Rounds)
	}
	d.choir("job submit ./job.yaml")
}

// export imports a shop's rows of the last three days, and deletes old ones.
func (d *daily) export(shop, day int) {
	var file strings.Builder
	file.WriteString(d.header)
	each := d.rows * dailyShops
	for i := max(day-2, 0)*each + shop; i < (day+1)*each; i += dailyShops {
		file.WriteString(d.sessions[i])
	}
	table, keep := d.shops[shop].node.Store(), time.Duration(dailyWindow())*aDay-aDay/2
	if d.private {
		keep += 3 * aDay // the job itself must exclude the older rows
	}
	for _, old := range table.List() {
		if time.Since(old.Time) > keep {
			_, err := table.Delete(old.ID)
			d.must(err)
		}
	}
	_, err := table.Import(d.t.Context(), strings.NewReader(file.String()),
		store.Source{Name: fmt.Sprint(day, ".csv"), Exports: store.ExportsRows})
	d.must(err)
}

// awaitRest waits until the job has finished its run or is waiting for privacy budget.
func (d *daily) awaitRest(day int) {
	for range 60 {
		time.Sleep(2 * time.Second)
		d.listJobs()
		switch j := d.states["daily"]; {
		case strings.Contains(j.Reason, "job approve"):
			d.choir("job approve daily --yes --context ./olga")
		case strings.Contains(j.Reason, "next run at"):
			d.runs++
			return
		case strings.Contains(j.Reason, "days with no privacy budget left"):
			d.t.Logf("day %d: %s", day, j.Reason)
			return
		}
	}
	d.t.Logf("day %d: %+v", day, d.states["daily"])
}

// count goes through the updates in a shop's journal and counts each one against the rows that were
// in its window.
func (d *daily) count(shop int, since time.Time) {
	n := d.shops[shop].node
	status, err := n.Status()
	d.must(err)
	var sent dailyReads
	for _, update := range status.Sent {
		if !update.Time.Before(since) && update.Kind == "statistics" {
			sent.statistics++
		} else if !update.Time.Before(since) {
			sent.trainings, d.last[shop] = sent.trainings+1, update.Time
		}
	}
	if since.YearDay() != time.Now().YearDay() {
		d.failf(ruleWorks, "a run lasted over midnight, which this count does not allow for")
	}
	rows, from := n.Store().Snapshot(), since.Truncate(aDay).AddDate(0, 0, 1-dailyWindow()).Unix()
	defer rows.Close()
	first, end := rows.Schema().Place("session")
	d.must(rows.Scan(func(values schemas.Row, m *store.Meta) error {
		if m.FirstSeen >= from {
			row := dailyRow{shop, fmt.Sprint(values[first:end])}
			was := d.read[row]
			d.read[row] = dailyReads{was.statistics + sent.statistics, was.trainings + sent.trainings}
		}
		return nil
	}))
}

// night advances the clock by one day. Over the whole test, the coordinator is lost twice and a
// shop once, each time two days after a backup.
func (d *daily) night(day int) {
	at := func(eighths, later int) bool { return d.private && day == dailyDays()*eighths/8+later }
	shop := d.shops[0]
	switch {
	case at(1, 0), at(6, 0):
		d.backUp()
	case at(1, 2), at(6, 2):
		d.restore()
	case at(4, 0):
		d.choir("data backup ./rows.backup --config ./%s.yaml --passphrase-file ./pass", shop.name)
	case at(4, 2):
		d.choir("cluster revoke %s --yes", shop.name)
		d.install(shop, "n1-again")
		d.choir("data restore ./rows.backup --config ./%s.yaml --passphrase-file ./pass", shop.name)
	}
	if day%300 == 299 { // user certificates expire after a year
		for role, context := range map[string]string{"operator": "ops", "officer": "olga"} {
			d.choir("credential create %s --renew %s --context ./%s", role, lifeRoot, context)
		}
	}
	d.stopCoordinator()
	time.Sleep(aDay - 5*time.Second)
	d.startCoordinator(nil)
}

// measure computes the metrics of the newest release on rows that no shop had.
func (d *daily) measure() {
	d.choir("model pull daily --variant float32 --to ./last.safetensors")
	file, err := os.ReadFile(d.path("last.safetensors"))
	d.must(err)
	m, err := model.Decode(file)
	d.must(err)
	test, _, err := rowsfile.Open(d.path("test.csv"))
	d.must(err)
	defer test.Close()
	var rows []schemas.Row
	d.must(readers.ReadCSV(test, "test.csv", m.Schema, func(_ int, row schemas.Row) error {
		rows = append(rows, slices.Clone(row))
		return nil
	}))
	ratio, _ := eval.MeanRatioOfRows(m.Predictor().Predict, m.Network.Outputs(), m.Statistics,
		rows)
	d.ratios = []float64{ratio}
	switch m.Schema.LabelColumn().Kind {
	case schemas.Boolean:
		e, err := task.EvaluateRows(m, rows, nil)
		d.must(err)
		d.auc = float64(task.Values(task.ByKind(schemas.Boolean), &e)[0]) / 1e6
		d.t.Logf("AUC %.4f", d.auc)
	case schemas.Category:
		d.ratios = classRatios(m, rows)
	}
}

// classRatios returns each class's mean predicted probability divided by its frequency in the rows.
func classRatios(m *model.Model, rows []schemas.Row) []float64 {
	x, y := m.Statistics.Matrix(rows)
	classes := m.Network.Outputs()
	logits := make([]float32, len(y)*classes)
	m.Predictor().Predict(x, logits)
	ratios, counts := make([]float64, classes), make([]float64, classes)
	for i, label := range y {
		counts[int(label)]++
		row, sum := logits[i*classes:][:classes], 0.
		for _, logit := range row {
			sum += math.Exp(float64(logit))
		}
		for class, logit := range row {
			ratios[class] += math.Exp(float64(logit)) / sum
		}
	}
	for class := range ratios {
		ratios[class] /= counts[class]
	}
	return ratios
}

// maxEpsilon returns the maximum epsilon spent by any row. It uses an independent privacy
// accountant.
func (d *daily) maxEpsilon() (limit float64) {
	p, seen := d.privacy, map[dailyReads]bool{}
	for _, reads := range d.read {
		if seen[reads] {
			continue
		}
		seen[reads] = true
		minimum := math.Inf(1)
		for order := 1.5; order < 8; order += .1 {
			gaussian := func(deviation float64) float64 { return order / 2 / deviation / deviation }
			divergence := float64(reads.statistics)*(gaussian(20)+gaussian(p.StatisticsNoise)) +
				float64(reads.trainings)*(gaussian(p.CountNoise)+
					float64(p.Steps)*sampledDivergence(order, p.SampleRate, p.NoiseMultiplier))
			// Balle et al. 2020, "Hypothesis Testing Interpretations and Renyi Differential Privacy"
			minimum = min(minimum, divergence+math.Log(1-1/order)-math.Log(p.Delta*order)/(order-1))
		}
		limit = max(limit, minimum)
	}
	return limit
}

// sampledDivergence integrates the Rényi divergence of one step of DP-SGD.
func sampledDivergence(order, rate, deviation float64) float64 {
	const step = .01
	moment := 0.
	for z := -30.; z < 30; z += step {
		ratio := 1 - rate + rate*math.Exp(z/deviation-.5/deviation/deviation)
		moment += math.Exp(order*math.Log(ratio)-z*z/2) * step / math.Sqrt(2*math.Pi)
	}
	return math.Log(moment) / (order - 1)
}
