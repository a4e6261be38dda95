package consolepages

import (
	"fmt"
	"html/template"
	"maps"
	"net/http"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/groups"
	"choir.example/internal/present/names"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/runs"
	"choir.example/internal/present/theme"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	runRows = 15 // rows on one page of a table about jobs or runs
	// maxNote is the number of characters shown of a text that may name every node.
	maxNote = 600
)

// jobBody is the data for a job's page.
type jobBody struct {
	Name, State, Model string
	Notice             advice.Text // what keeps the job from training or releasing
	Doing              string      // progress of the open round
	Tiles              []theme.Fact
	Chart              template.HTML
	Commands           []namedCommand
	Runs               []runs.Run // newest first
	Pager              pager
	LeftOut            []exclusion // online nodes that the job does not invite, with the reasons
	LeftOutPager       pager
	Notes              []advice.Text // remarks for the user, such as how training ended
	Terms              []oversight.Line
	Approval           approval
	Update             *pendingUpdate
	Settings           []fact
}

// pendingUpdate describes a job update that has not taken effect.
type pendingUpdate struct {
	Status advice.Text
	Waits  bool             // whether it needs a person
	Terms  []oversight.Line // those that it changes
}

func pendingUpdateOf(s *state.State, j *state.Job) *pendingUpdate {
	if j.Update == nil {
		return nil
	}
	if why, fix := s.WhyUpdateWaits(j); why != "" {
		return &pendingUpdate{Status: advice.New("The update waits ", why, "; ", fix), Waits: true}
	}
	return &pendingUpdate{Status: advice.New("The update takes effect with the next run")}
}

// exclusion says why a job does not invite a node.
type exclusion struct {
	Name   string
	Reason advice.Text
}

// requestedJob returns the job that the request's path names.
func requestedJob(r *http.Request, s *state.State) (*state.Job, *choirv1.JobSpec, error) {
	j, ok := s.Jobs[names.Resolve(r.PathValue("job"))]
	if !ok {
		return nil, nil, errNotFound
	}
	spec, err := j.JobSpec()
	return j, spec, err
}

func (c *console) job(r *http.Request, s *state.State) (view, error) {
	j, spec, err := requestedJob(r, s)
	if err != nil {
		return view{}, err
	}
	statuses := s.RunStatuses(j, runs.All)
	all := runs.Of(statuses)
	b := jobBody{Name: j.Name, State: j.Shown(), Model: spec.Model, Doing: roundProgress(j),
		Tiles:    slices.Concat(resultTiles(s, j, spec, all), definitionTiles(j, spec)),
		Commands: jobCommands(s, j, spec), Pager: pageBy(r, "from", runRows, len(all)), Notes: j.Notes(),
		Settings: append(factsOf(spec, j.Declared().Family),
			fact{"Coordinators receive", j.Stated().Masks.String()},
			fact{"Time of day", orNone(j.Routine.At, "none")},
			fact{"Releases kept", formatLimit(j.Routine.KeepReleases)})}
	// A single run says more by its learning curve than by one point.
	curves := learningCurves(jobspec.Task(spec), attemptsOf(j, statuses[0]))
	if len(all) == 1 && curves != nil {
		b.Chart = curves[0]
	} else if chart, ok := runs.Chart(all); ok {
		b.Chart = template.HTML(chart.SVG()) // SVG escapes all text
	}
	slices.Reverse(all)
	b.Runs = pageSlice(b.Pager, all)
	b.Approval = approvalOf(s, j, c.now(s))
	b.Update = pendingUpdateOf(s, j)
	if terms := oversight.TermsOf(s.TermRecords(j.Name), j.Name); terms != nil {
		b.Terms = terms.InForce().Lines()
		if b.Update != nil {
			b.Update.Terms = terms.UpdateLines()
		}
	}
	c.addObstacles(r, s, j, &b)
	return view{"job", "jobs", "Job " + j.Name, b}, nil
}

// addObstacles adds why the job waits or has ended, and the nodes and rows that it cannot use.
func (c *console) addObstacles(r *http.Request, s *state.State, j *state.Job, b *jobBody) {
	notice, out := c.obstacles(r, s, j)
	b.Notice = shorten(notice)
	b.LeftOutPager = pageBy(r, "excluded", runRows, len(out))
	for _, node := range pageSlice(b.LeftOutPager, slices.Sorted(maps.Keys(out))) {
		b.LeftOut = append(b.LeftOut, exclusion{node, out[node].Advice()})
	}
	if source, ok := c.source.(schemaFitSource); ok {
		b.Notes = append(b.Notes, source.Fit(r.Context(), s, j)...)
	}
	if more := len(b.Notes) - runRows; more > 0 {
		b.Notes = append(b.Notes[:runRows],
			advice.New(advice.Choir("job show JOB", j.Name), " lists ", more, " more"))
	}
	for i, note := range b.Notes {
		b.Notes[i] = shorten(note)
	}
}

// obstacles is like noticeOf, but also asks the coordinators what the job waits for, and which
// online nodes it leaves out.
func (c *console) obstacles(
	r *http.Request, s *state.State, j *state.Job,
) (notice advice.Text, leftOut map[string]*reasons.Reason) {
	source, ok := c.source.(Waiting)
	if !ok {
		return noticeOf(s, j), nil
	}
	reason, leftOut := source.Waiting(r.Context(), j.Name)
	if reason != nil && reason.String() != s.Why(j).String() {
		return reason.Advice(), leftOut
	}
	return noticeOf(s, j), leftOut
}

// mayWait reports whether a job or a run in this state can be waiting for nodes.
func mayWait(shown string) bool { return shown == state.JobQueued || shown == state.JobRunning }

// shorten cuts a text after maxNote characters of prose.
func shorten(t advice.Text) advice.Text {
	left := maxNote
	for i, part := range t {
		length := len([]rune(part.Prose))
		if length > left {
			return advice.New(t[:i], format.Shorten(part.Prose, max(left, 2)))
		}
		left -= length
	}
	return t
}

// noticeOf explains a job's state, unless the job only trains or rests as planned.
func noticeOf(s *state.State, j *state.Job) advice.Text {
	made, ok := s.Made(j)
	routine := j.Why() == nil || j.Ending.Outcome == state.RunLost && j.Why().Is(reasons.NotReleased)
	if !routine || j.Halted != "" || ok && (made.Recalled > 0 || made.Withheld() != "") {
		return s.Why(j).Advice()
	}
	return nil
}

// roundProgress describes the open round, or returns "" if there is none.
func roundProgress(j *state.Job) string {
	r := j.Active()
	if r == nil {
		return ""
	}
	goal := r.Goal
	if goal == jobspec.AllDevices {
		goal = r.Invited
	}
	text := fmt.Sprintf("%s round, %d of %d updates accepted", formatKind(r.Kind), r.Count, goal)
	if r.Attempt > 1 {
		text += fmt.Sprintf(", attempt %d", r.Attempt)
	}
	if r.Masks != nil {
		text += ", step " + groups.Step(r.Masks.Step)
	}
	if j.Stopping {
		text += "; stops after this round"
	}
	return text
}

// rollbackAfter returns the served release if only rollbacks have followed a job's release.
func rollbackAfter(s *state.State, model string, version uint64) (state.Release, bool) {
	trained := slices.ContainsFunc(s.Releases[model], func(r state.Release) bool {
		return r.Version > version && !r.IsRollback() && r.Withheld() == ""
	})
	r, ok := s.Newest(model)
	return r, ok && !trained && r.IsRollback() && r.Version > version && version > 0 &&
		r.Recalled == 0
}

// resultTiles shows the job's last release or the rollback that replaced it, and the job's current
// or next run.
func resultTiles(s *state.State, j *state.Job, spec *choirv1.JobSpec, all []runs.Run) []theme.Fact {
	tiles := []theme.Fact{{Name: "Release"}}
	if version, _ := s.Result(j); version > 0 {
		tiles[0].Value = fmt.Sprint(version)
		tiles[0].Link = fmt.Sprintf("/releases/%s/%d", spec.Model, version)
		if i := slices.IndexFunc(all, func(r runs.Run) bool { return r.Release == version }); i >= 0 {
			tiles[0].Note = fmt.Sprint("from run ", all[i].Number)
			tiles = append(tiles, metricTile(all[i]))
		}
		if r, ok := rollbackAfter(s, spec.Model, version); ok {
			tiles = append([]theme.Fact{{Name: "Release", Value: fmt.Sprint(r.Version),
				Note: fmt.Sprint("rollback to release ", r.From),
				Link: fmt.Sprintf("/releases/%s/%d", spec.Model, r.Version)}},
				cellsOf(releaseStanding(s, r).Headline).tiles()...)
		}
	}
	if day, minute, rests := strings.Cut(nextRunOf(j), " "); rests {
		tiles = append(tiles, theme.Fact{Name: "Next run", Value: minute + " UTC", Note: day})
	} else if r := all[len(all)-1]; r.Planned > 0 {
		tiles = append(tiles,
			theme.Fact{Name: fmt.Sprint("Run ", r.Number), Value: r.Cells().Rounds, Note: "rounds trained"})
	}
	return tiles
}

// definitionTiles shows how the job is protected, and what it predicts.
func definitionTiles(j *state.Job, spec *choirv1.JobSpec) []theme.Fact {
	d, p := j.Declared(), theme.Fact{Name: "Protection", Value: "unmasked"}
	if d.Masks.On {
		p.Value = "masked"
	}
	if d.Privacy.Protects() {
		p.Value, p.Note = "differential privacy", p.Value
	}
	schema, err := schemas.ParseSchema(spec.Schema)
	if err != nil || d.Query { // a job for external trainers may have no schema
		return []theme.Fact{p}
	}
	tiles := []theme.Fact{p, {Name: "Label", Value: schema.Label},
		{Name: "Label delay", Value: schema.LabelDelay}}
	if schema.History != nil {
		tiles = append(tiles, theme.Fact{Name: "Horizon", Value: schema.History.Horizon})
	}
	return slices.DeleteFunc(tiles, func(f theme.Fact) bool { return f.Value == "" })
}

// namedCommand is a command and its caption.
type namedCommand struct {
	Name    string
	Command advice.Text
}

// jobCommands returns commands that the job accepts in its current state.
func jobCommands(s *state.State, j *state.Job, spec *choirv1.JobSpec) []namedCommand {
	all := []namedCommand{{"Runs", advice.Choir("job show JOB", j.Name)},
		{"Rounds", advice.Choir("job show JOB --rounds", j.Name)}}
	if version, _ := s.Result(j); version > 0 {
		all = append(all, namedCommand{"Model", advice.Choir("model show MODEL", spec.Model)})
	}
	switch {
	case j.Halted != "" || j.Final != "" || j.Stopping || j.IsQuery():
	case j.State == state.JobRunning:
		all = append(all, namedCommand{"Follow", advice.Choir("job watch JOB", j.Name)},
			namedCommand{"Pause", advice.Choir("job pause JOB", j.Name)})
	case j.State == state.JobPaused:
		all = append(all, namedCommand{"Resume", advice.Choir("job resume JOB", j.Name)})
	case j.State == state.JobStopped:
		all = append(all, namedCommand{"Continue", advice.Choir("job continue JOB", j.Name)})
	}
	return all
}
