package consolepages

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"net/http"
	"slices"
	"strings"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/groups"
	"choir.example/internal/present/runs"
	"choir.example/internal/present/theme"
	"choir.example/internal/present/timing"
	"choir.example/internal/state"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// runBody is the data for a run's page.
type runBody struct {
	runs.Run
	Job, Model    string
	Notice        advice.Text // what keeps an unfinished run from training
	Tiles         []theme.Fact
	Charts        []template.HTML
	Columns       []metricValue // provides the headings of the attempts' metrics
	Attempts      []attemptRow
	Pager         pager
	Dropped       uint64 // number of the run's attempts that only the audit log lists
	Groups        *groupsBody
	Incidents     []incidentRow
	IncidentPager pager
	Forgotten     uint32 // number of incidents in rounds whose details are no longer stored
}

type attemptRow struct {
	*state.Round
	Figures                   []metricValue
	Masking                   *groups.Attempt
	Took, NodeTime, WaitedFor string
}

type incidentRow struct {
	Round        uint64
	Attempt      uint32
	Node, Reason string
}

func (c *console) run(r *http.Request, s *state.State) (view, error) {
	j, spec, err := requestedJob(r, s)
	if err != nil {
		return view{}, err
	}
	found := slices.DeleteFunc(s.RunStatuses(j, runs.All),
		func(m *choirv1.RunStatus) bool { return fmt.Sprint(m.Number) != r.PathValue("run") })
	if len(found) == 0 {
		return view{}, errNotFound
	}
	attempts, labelTask := attemptsOf(j, found[0]), jobspec.Task(spec)
	b := runBody{Run: runs.Of(found)[0], Job: j.Name, Model: spec.Model,
		Charts: learningCurves(labelTask, attempts), Groups: latestGroups(attempts),
		Pager:   pageBy(r, "from", runRows, len(attempts)),
		Dropped: found[0].ToAttempt - found[0].FromAttempt - uint64(len(attempts))}
	b.Tiles = runTiles(b.Run)
	if mayWait(b.Outcome) {
		notice, _ := c.obstacles(r, s, j)
		b.Notice = shorten(notice)
	}
	if e := latestEvaluation(attempts); e.Examples > 0 {
		b.Columns = roundMetrics(labelTask, e)
	}
	slices.Reverse(attempts)
	for _, a := range pageSlice(b.Pager, attempts) {
		e, _ := startEvaluation(a)
		row := attemptRow{Round: a, Masking: maskingOf(a),
			Figures: roundMetrics(labelTask, e)[:len(b.Columns)]}
		if a.Over() {
			row.Took, row.NodeTime, row.WaitedFor = timing.RoundOf(a.Time.Message(j.Tally.At, true)).Cells()
		}
		b.Attempts = append(b.Attempts, row)
	}
	for _, a := range attempts {
		for _, node := range slices.Sorted(maps.Keys(a.Incidents)) {
			b.Incidents = append(b.Incidents, incidentRow{a.Number, a.Attempt, node, a.Incidents[node]})
		}
		if a.Incidents == nil {
			b.Forgotten += a.Refused
		}
	}
	b.IncidentPager = pageBy(r, "incidents", runRows, len(b.Incidents))
	b.Incidents = pageSlice(b.IncidentPager, b.Incidents)
	return view{"run", "jobs", fmt.Sprintf("Run %d of %s", b.Number, j.Name), b}, nil
}

// attemptsOf returns a new list of a run's attempts, as far as the job still stores them.
func attemptsOf(j *state.Job, m *choirv1.RunStatus) []*state.Round {
	from, to := int(m.FromAttempt)-j.Dropped, int(m.ToAttempt)-j.Dropped
	return slices.Clone(j.Rounds[max(from, 0):max(to, 0)])
}

// roundMetrics returns a table's first and last metric, usually the main one and the loss.
func roundMetrics(labelTask task.Task, e state.Evaluation) []metricValue {
	all := metricColumns(labelTask, e)
	return slices.Delete(all, 1, max(1, len(all)-1))
}

func runTiles(r runs.Run) []theme.Fact {
	c := r.Cells()
	_, _, up, down := r.Usage.Cells()
	return []theme.Fact{metricTile(r), {Name: "Parties", Value: c.Parties},
		{Name: "Rounds trained", Value: c.Rounds}, {Name: "Duration", Value: c.Duration},
		{Name: "Nodes sent", Value: up}, {Name: "Nodes received", Value: down}}
}

func metricTile(r runs.Run) theme.Fact {
	c := r.Cells()
	split := strings.LastIndexByte(c.Metric, ' ') // as in "AUC 0.822"
	if split < 0 {
		return theme.Fact{Name: "Validation"}
	}
	note := cmp.Or(c.Caveat, "baseline "+cmp.Or(c.Baseline, "unknown"))
	return theme.Fact{Name: "Validation " + c.Metric[:split], Value: c.Metric[split+1:],
		Note: joinNotes(note, r.Result.Direction())}
}
