package web

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"net/http"
	"slices"
	"strings"

	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/groups"
	"choir.example/internal/present/names"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/timing"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// jobRow is one row in the list of jobs.
type jobRow struct {
	Name, State, Reason string
	Model               string
	Trained, Of         uint64
	Doing               string // text that describes the progress of the open round
	Release             uint64
	// Figure is the main metric of the job's release. If no release provides one, Figure comes from
	// the last round that evaluated a model.
	Figure metricValue
}

func jobs(_ *http.Request, s *state.State) (view, error) {
	var rows []jobRow
	for _, name := range s.ListedJobs() {
		row, _, err := rowOf(s, s.Jobs[name])
		if err != nil {
			return view{}, err
		}
		rows = append(rows, row)
	}
	return view{"jobs", "jobs", "Jobs", rows}, nil
}

func rowOf(s *state.State, j *state.Job) (jobRow, *choirv1.JobSpec, error) {
	spec, err := j.JobSpec()
	if err != nil {
		return jobRow{}, nil, err
	}
	row := jobRow{
		Name: j.Name, State: j.Shown(), Model: spec.Model, Trained: j.Trained, Of: spec.Rounds,
	}
	row.Release, row.Reason = s.Result(j)
	if r := j.Active(); r != nil {
		goal := r.Goal
		if goal == jobspec.AllDevices {
			goal = r.Invited
		}
		row.Doing = fmt.Sprintf("%s round %d, %d of %d updates accepted", formatKind(r.Kind), r.Number,
			r.Count, goal)
		if r.Attempt > 1 {
			row.Doing += fmt.Sprintf(", attempt %d", r.Attempt)
		}
		if r.Masks != nil {
			row.Doing += ", step " + groups.Step(r.Masks.Step)
		}
	}
	if j.Stopping {
		row.Doing = orNone(row.Doing, "in a round") + "; stops after this round"
	}
	row.Figure = jobMetric(s, j, jobspec.Task(spec))
	return row, spec, nil
}

// jobMetric returns the metric to show for a job. The metric comes from the job's release if
// possible, and otherwise from its last evaluated round. A round evaluates the model that it starts
// from, not the one that it produces. The metric's title makes this clear, as in "AUC before round
// 5".
func jobMetric(s *state.State, j *state.Job, labelTask task.Task) metricValue {
	if r, ok := s.Made(j); ok && r.Withheld() == "" && !r.MadeUp {
		if f := primaryMetric(r.Task(), r.Variants[0].Evaluation); f.Value != "" {
			f.Title += fmt.Sprintf(" of release %d", r.Version)
			return f
		}
	}
	for _, r := range slices.Backward(j.Rounds) {
		if e, ok := startEvaluation(r); ok {
			f := primaryMetric(labelTask, e)
			f.Title += fmt.Sprintf(" before round %d", r.Number)
			return f
		}
	}
	return metricValue{}
}

// startEvaluation returns the metrics that nodes measured in a closed training round. They describe
// the model from before that round's training. It returns false if the round has no such metrics.
func startEvaluation(r *state.Round) (state.Evaluation, bool) {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Phase != state.PhaseClosed ||
		len(r.Evaluation) == 0 || r.Evaluation[0].Examples == 0 {
		return state.Evaluation{}, false
	}
	return r.Evaluation[0], true
}

// jobBody is the data for a job's page.
type jobBody struct {
	jobRow
	Charts   []template.HTML
	Facts    []fact
	Terms    []oversight.Line
	Approved string // the officer who approved the job
	Pager    pager
	// Columns provides the headings of the metric columns in the table of attempts. Its values are
	// not used.
	Columns   []metricValue
	Attempts  []attemptRow
	Incidents []incidentRow
	// Forgotten is the number of incidents that the page cannot list, because their rounds are so
	// old that the state no longer has the details.
	Forgotten uint32
	Waits     string // what the job is waiting for
	LeftOut   []excludedNode
	Notes     []string // remarks for the user, such as how training ended
	Groups    *groupsBody
}

// excludedNode describes an online node that the job does not invite.
type excludedNode struct{ Node, Reason string }

// fact is a labelled value in a list of settings.
type fact struct{ Name, Value string }

type attemptRow struct {
	*state.Round
	Figures []metricValue
	Reason  string
	Masking *groups.Attempt
}

type incidentRow struct {
	Round        uint64
	Attempt      uint32
	Node, Reason string
}

func (c *console) job(r *http.Request, s *state.State) (view, error) {
	j, ok := s.Jobs[names.Resolve(r.PathValue("job"))]
	if !ok {
		return view{}, errNotFound
	}
	body, err := jobOf(s, j, pageOf(r, uint64(len(j.Rounds))))
	if source, ok := c.source.(Waiting); ok {
		reason, out := source.Waiting(r.Context(), j.Name)
		body.Waits = reason
		for _, node := range slices.Sorted(maps.Keys(out)) {
			body.LeftOut = append(body.LeftOut, excludedNode{node, out[node]})
		}
	}
	if source, ok := c.source.(schemaFitSource); ok {
		body.Notes = append(body.Notes, source.Fit(r.Context(), s, j)...)
	}
	return view{"job", "jobs", "Job " + j.Name, body}, err
}

func jobOf(s *state.State, j *state.Job, p pager) (jobBody, error) {
	row, spec, err := rowOf(s, j)
	if err != nil {
		return jobBody{}, err
	}
	labelTask := jobspec.Task(spec)
	b := jobBody{jobRow: row, Charts: learningCurves(labelTask, j.Rounds), Facts: factsOf(spec),
		Pager:   p,
		Columns: metricColumns(labelTask, latestEvaluation(j.Rounds)), Notes: j.Notes(), Groups: latestGroups(j)}
	b.Notes = append(b.Notes, j.DroppedNotes()...)
	b.Notes = append(b.Notes, timesOf(j)...)
	b.Facts = append(b.Facts, fact{"Coordinators receive", j.Stated().Masks.String()})
	if terms := oversight.TermsOf(s.TermRecords(j.Name), j.Name); terms != nil {
		b.Terms, b.Approved = terms.Lines(), j.Approved
	}
	newest := slices.Clone(j.Rounds)
	slices.Reverse(newest)
	for _, r := range pageSlice(p, newest) {
		e, _ := startEvaluation(r)
		b.Attempts = append(b.Attempts, attemptRow{r, metricColumns(labelTask, e), r.Reason, maskingOf(r)})
	}
	for _, r := range newest {
		for _, node := range slices.Sorted(maps.Keys(r.Incidents)) {
			b.Incidents = append(b.Incidents, incidentRow{r.Number, r.Attempt, node, r.Incidents[node]})
		}
		if r.Incidents == nil {
			b.Forgotten += r.Refused
		}
	}
	return b, nil
}

// timesOf describes a job's time and network usage as of the last measurement.
func timesOf(j *state.Job) []string {
	s := &choirv1.JobStatus{}
	s.Usage, s.TotalUsage = j.Tally.Messages(j.Tally.At, !j.Ended())
	if s.Usage == nil {
		return nil
	}
	for _, r := range j.Rounds[max(0, len(j.Rounds)-timedAttempts):] {
		s.Rounds = append(s.Rounds, &choirv1.RoundStatus{Round: r.Number, Kind: r.Kind, State: r.Phase,
			Time: r.Time.Message(j.Tally.At, r.Over())})
	}
	return timing.Lines(s)
}

// timedAttempts is the number of recent attempts whose durations the job page adds up. The command
// choir job show uses the same number.
const timedAttempts = 100

// factsOf returns the job settings that the job page shows.
func factsOf(spec *choirv1.JobSpec) []fact {
	fs := append([]fact{{"Model", spec.Model}}, trainingOf(spec)...)
	fs = append(fs, []fact{
		{"Goal", formatGoal(spec.Goal)},
		{"Minimum cohort", plural(spec.MinimumCohort, "node", "nodes")},
		{"Attempt duration", "at most " + formatDuration(spec.DurationMs)},
		{"Attempts per round", fmt.Sprintf("at most %d", spec.MaxAttempts)},
		{"Weight cap", formatNumber(spec.WeightCap)},
		{"Maximum rounds per node", formatLimit(spec.BudgetRounds)},
	}...)
	if spec.OverSelectionPercent > 0 {
		fs = append(fs, fact{"Over-selection", fmt.Sprintf("%d %%", spec.OverSelectionPercent)})
	}
	if spec.MinimumExamples > 0 {
		fs = append(fs, fact{"Minimum examples per node", formatNumber(spec.MinimumExamples)})
	}
	for _, m := range spec.Where {
		fs = append(fs, fact{"Nodes whose label " + m.Label + " is", strings.Join(m.Values, " or ")})
	}
	return fs
}

// trainingOf returns a job's training settings.
func trainingOf(spec *choirv1.JobSpec) []fact {
	if jobspec.IsQuery(spec) {
		return []fact{{"Training", "none: the job is a query"}}
	}
	s, err := jobspec.Settings(spec)
	if err != nil {
		return []fact{{"Training", err.Error()}}
	}
	architecture := fmt.Sprintf("%d layers", len(s.Architecture.Layers))
	if s.Architecture.Name != "" {
		architecture = strings.TrimSpace(s.Architecture.Name + " " + strings.Trim(fmt.Sprint(s.Architecture.Hidden), "[]"))
	}
	local, compression := s.Local, s.Compression
	if len(spec.Algorithm) > 0 {
		local, compression = local.WithDefaults(), compression.WithDefaults()
	}
	grid := fact{"Update value range", fmt.Sprintf("±%g", compression.Range)}
	if compression.Codec != "" {
		grid = fact{"Codec", compression.Codec}
	}
	training := plural(uint32(local.Epochs), "epoch", "epochs")
	if local.Steps > 0 {
		training = plural(uint32(local.Steps), "step", "steps")
	}
	training += fmt.Sprintf(", batch size %d, learning rate %g", local.Batch, local.LearningRate)
	if local.RoundDecay > 0 {
		training += fmt.Sprintf(", multiplied by %g after each round", local.RoundDecay)
	}
	return []fact{
		{"Architecture", architecture},
		{"Local training", training},
		{"Strategy", cmp.Or(s.Strategy.Name, "fedavg")},
		{"Aggregation rule", cmp.Or(s.Robust.Rule, "mean")},
		grid,
		{"Clip norm", orZero(s.Privacy.Clip, "none")},
	}
}

func orNone(s, none string) string {
	if s == "" {
		return none
	}
	return s
}

func orZero(v float64, zero string) string {
	if v == 0 {
		return zero
	}
	return fmt.Sprintf("%g", v)
}

func formatGoal(goal uint32) string {
	if goal == 0 {
		return "one update from every enrolled node"
	}
	return plural(goal, "update", "updates") + " per round"
}

func formatLimit(n uint32) string {
	if n == 0 {
		return "no limit"
	}
	return formatNumber(n)
}
