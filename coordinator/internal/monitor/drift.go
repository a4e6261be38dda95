package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/alerts"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

// drift collects the nodes' drift reports for one column.
type drift struct {
	alerts.Drift
	nodes, models []string
	// descriptionCounts maps each description of the drift to the number of reports that contain
	// it.
	descriptionCounts map[string]int
	job               string
}

// checkColumns raises one alert for each column with suspicious values. Either the column has
// drifted since the model was released, or its values on some nodes are far from the statistics
// that a job computed over all nodes.
func (a *assessor) checkColumns() {
	byColumn := map[string]*drift{}
	note := func(n Node, c *choirv1.DriftedColumn, model, job, how string) {
		column := c.Column
		if v := a.views[model]; v != nil && slices.Contains(v.logs.lateInputs, column) {
			return
		}
		if byColumn[column] == nil {
			byColumn[column] = &drift{descriptionCounts: map[string]int{}, job: job}
		}
		d := byColumn[column]
		d.nodes, d.models = append(d.nodes, n.Name), append(d.models, model)
		d.descriptionCounts[how]++
		d.Add(c)
	}
	watched := a.watchedJobs()
	for _, n := range a.Nodes {
		if a.offlineFor(n) > weekend || n.Condition.GetWithheld() != "" {
			continue
		}
		for _, m := range n.Condition.GetModels() {
			for _, c := range m.Drifted {
				if a.isRecent(c.Day) {
					r, _ := a.State.Newest(m.Model)
					note(n, c, m.Model, r.Job, overview.DescribeDrift(c))
				}
			}
		}
		for _, c := range n.Report.GetOddColumns() {
			old := c.SinceDay > 0 && livequality.DayOf(a.Now) > c.SinceDay+outlierAlertDays
			if model, ok := watched[c.Job]; ok && !old {
				note(n, &choirv1.DriftedColumn{Column: c.Column}, model, c.Job, c.How)
			}
		}
	}
	a.addDrifts(byColumn)
}

// outlierAlertDays is the number of days for which an alert is shown when a column's values on one
// node are far from those of the federation. If nobody has corrected the data by then, the
// difference is assumed to be real. It is then shown only in the job's status.
const outlierAlertDays = 30

// watchedJobs returns the jobs whose columns are checked for outlier alerts, as a map from job name
// to model name. It includes unfinished jobs, and jobs that produced their model's newest release.
// It omits masked and private jobs. It also omits a job if nodes must not report metrics for the
// job's model.
func (a *assessor) watchedJobs() map[string]string {
	models := map[string]string{}
	for name, j := range a.State.Jobs {
		model := j.MustSpec().Model
		r, released := a.State.Newest(model)
		hidden := j.Declared().Guarded() || WhyNoMetrics(a.State) != "" ||
			released && whyProtected(a.State, r) != ""
		if !hidden && (!j.Ended() || r.Job == name) {
			models[name] = model
		}
	}
	return models
}

// learnHint says how a job can learn a column's drifted values. Retraining alone does not help with
// values that the job's schema lacks.
func (a *assessor) learnHint(d *drift, column string) advice.Text {
	j := a.State.Jobs[d.job]
	if d.Unknown && !j.Ended() && j.MustSpec().EveryMs > 0 && (j.Update == nil || !j.Update.Reshapes) {
		return a.mergeHint(j, column)
	}
	return retrainHint(j)
}

func (a *assessor) addDrifts(byColumn map[string]*drift) {
	for _, d := range byColumn {
		d.nodes, d.models = sortedSet(d.nodes), sortedSet(d.models)
	}
	columns := slices.SortedFunc(maps.Keys(byColumn), func(x, y string) int {
		return cmp.Or(cmp.Compare(len(byColumn[y].nodes), len(byColumn[x].nodes)), cmp.Compare(x, y))
	})
	for _, column := range columns[:min(len(columns), maxAlertsPerKind)] {
		d := byColumn[column]
		how := slices.MinFunc(slices.Collect(maps.Keys(d.descriptionCounts)),
			func(x, y string) int {
				return cmp.Or(cmp.Compare(d.descriptionCounts[y], d.descriptionCounts[x]), cmp.Compare(x, y))
			})
		c := &choirv1.Concern{Kind: overview.Drift}
		if len(d.models) == 1 {
			c.Model, c.Job = d.models[0], d.job
		} else {
			c.Jobs = a.jobsOf(d.models)
		}
		text, fix := d.Describe(column, overview.Names(d.models), c.Job, a.learnHint(d, column))
		c.Text = text + " on " + overview.Nodes(d.nodes) + ": " + how
		steps := []advice.Text{fix, nodeStatusHint()}
		if d.InRows {
			slices.Reverse(steps)
		}
		a.add(c, advice.Join(steps, "; "), d.nodes...)
	}
	if len(columns) > maxAlertsPerKind {
		var nodes, models []string
		for _, column := range columns[maxAlertsPerKind:] {
			nodes = append(nodes, byColumn[column].nodes...)
			models = append(models, byColumn[column].models...)
		}
		nodes = sortedSet(nodes)
		a.add(&choirv1.Concern{Kind: overview.Drift, Jobs: a.jobsOf(models),
			Text: fmt.Sprintf("drift in %s (%s) on %s", format.Count(len(columns)-maxAlertsPerKind,
				"more column"), overview.Names(columns[maxAlertsPerKind:]), overview.Nodes(nodes))},
			nodeStatusHint(), nodes...)
	}
}
