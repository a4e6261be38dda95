package consolepages

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/names"
	"choir.example/internal/present/rollout"
	"choir.example/internal/present/theme"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// releasesBody is the data for the list of releases, newest first.
type releasesBody struct {
	Filter   filterForm
	Pager    pager
	Releases []releaseRow
}

type releaseRow struct {
	state.Release
	headlineCells
	CreatedMs int64 // 0 if unknown
	HasJob    bool  // false if the job has been deleted
}

// datedSource is an optional interface of a Source. It also knows the times of rollbacks and of
// releases of jobs that do not recur, which the state lacks.
type datedSource interface {
	ReleaseTime(*state.State, state.Release) int64
}

func (c *console) releases(r *http.Request, s *state.State) (view, error) {
	var b releasesBody
	var all []state.Release
	models := slices.Sorted(maps.Keys(s.Releases))
	wanted := names.Resolve(b.Filter.add(r, "model", "Model", models...))
	for _, model := range models {
		if wanted == "" || model == wanted {
			all = append(all, s.Releases[model]...)
		}
	}
	slices.SortStableFunc(all, func(a, b state.Release) int { return cmp.Compare(a.Index, b.Index) })
	slices.Reverse(all)
	b.Pager = pageBy(r, "from", listRows, len(all))
	for _, rel := range pageSlice(b.Pager, all) {
		row := releaseRow{Release: rel, HasJob: s.Jobs[rel.Job] != nil}
		if source, ok := c.source.(datedSource); ok {
			row.CreatedMs = source.ReleaseTime(s, rel)
		} else if rel.From == 0 {
			row.CreatedMs = rel.Time
		}
		row.headlineCells = cellsOf(releaseStanding(s, rel).Headline)
		b.Releases = append(b.Releases, row)
	}
	return view{"releases", "releases", "Releases", b}, nil
}

// releaseStanding compares a release with its baseline. For an external trainer's model, which has
// no baseline, it gives the validation metric alone.
func releaseStanding(s *state.State, rel state.Release) metricfmt.Standing {
	m := &choirv1.ModelOverview{Standing: s.Standing(rel)}
	if !rel.MadeUp {
		m.Promised = metricfmt.Of(rel.Variants[0].Evaluation.Status(rel.Task())).First()
	}
	return metricfmt.StandingOfModel(m)
}

// availability returns a release's state in one word.
func availability(rel state.Release) string {
	switch {
	case rel.Recalled > 0:
		return "recalled"
	case rel.Deleted:
		return "deleted"
	case rel.Hold != nil:
		return "held"
	case rel.Withheld() != "":
		return "withheld"
	case rel.IsCanary():
		return "canary"
	}
	return "published"
}

// releaseBody is the data for a release's page.
type releaseBody struct {
	state.Release
	Facts  []theme.Fact
	HasJob bool // false if the job has been deleted
	// Columns provides the headings of the metric columns in the table of variants. Its values are
	// not used.
	Columns []metricValue
	Rows    []variantRow
	Basis   string // Basis describes the data on which the metrics were measured.
	Caveat  string // shown above the metrics
	// Standing compares the release with its baseline.
	Standing metricfmt.Standing
	// Trial compares a canary with the previous release. It is nil unless this release is a canary.
	Trial *canaryComparison
	Fleet []*choirv1.UptakeGroup
	Note  string
}

type variantRow struct {
	state.Variant
	Figures []metricValue
}

// canaryComparison compares a canary release with the previous release.
type canaryComparison struct {
	*choirv1.Canary
	Rows []servingRow
}

type servingRow struct {
	Version uint64
	*choirv1.ServingSum
	Within time.Duration // 95th percentile of the prediction latency
	// `Right` is the formatted accuracy of the predictions whose true outcome is known. It is empty
	// if no outcome is known.
	Right string
}

func newCanaryComparison(version uint64, c *choirv1.Canary) *canaryComparison {
	t := &canaryComparison{Canary: c}
	// There are no results to compare, because a newer release has replaced the canary or the
	// previous one was recalled.
	if c.Own == nil || c.After == 0 {
		return t
	}
	for _, row := range []servingRow{{Version: version, ServingSum: c.Own},
		{Version: c.After, ServingSum: c.Before}} {
		row.Within = time.Duration(row.GetLatencyUs()) * time.Microsecond
		if n := row.GetExamples(); n > 0 {
			row.Right = format.Metric(float64(row.GetCorrect()) / float64(n))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

func (c *console) release(r *http.Request, s *state.State) (view, error) {
	model := names.Resolve(r.PathValue("model"))
	version, err := strconv.ParseUint(r.PathValue("version"), 10, 64)
	rel, ok := s.Release(model, version)
	if err != nil || version == 0 || !ok {
		// Version 0 is treated as not found, although State.Release interprets it as the newest
		// release. This way, each release has only one URL.
		return view{}, errNotFound
	}
	body := releaseBody{Release: rel, Columns: metricColumns(rel.Task(), state.Evaluation{}),
		Standing: releaseStanding(s, rel)}
	if source, ok := c.source.(overviewSource); ok {
		for _, m := range source.Overview(r.Context(), s).GetModels() {
			if m.Model == model && m.Release == version && m.Live != nil {
				body.Standing = metricfmt.StandingOfModel(m)
			}
		}
	}
	body.Facts = append(cellsOf(body.Standing.Headline).tiles(),
		theme.Fact{Name: "Round", Value: formatNumber(rel.Round)},
		theme.Fact{Name: "Log index", Value: formatNumber(rel.Index)})
	body.HasJob = s.Jobs[rel.Job] != nil
	for _, v := range rel.Variants {
		body.Rows = append(body.Rows, variantRow{v, metricColumns(rel.Task(), v.Evaluation)})
	}
	if rel.Variants[0].Evaluation.MeanRatio > 0 {
		body.Columns = append(body.Columns, meanRatio(state.Evaluation{}))
		for i, row := range body.Rows {
			body.Rows[i].Figures = append(row.Figures, meanRatio(row.Evaluation))
		}
	}
	if rel.Log() != nil {
		body.Basis = rollout.DescribeNewest(rel.Log().Newest())
	} else if rel.MadeUp {
		body.Caveat = "These " + metricfmt.SyntheticNote
	} else {
		e := rel.Variants[0].Evaluation
		body.Basis = rollout.DescribeEvaluationData(e.Nodes, e.Examples, !rel.Validation.All())
	}
	nodes := c.statuses(r.Context(), s)
	body.Fleet, body.Note = rollout.Groups(nodes, model), verifiedNote(nodes)
	if source, ok := c.source.(Canaries); ok && rel.IsCanary() {
		c, err := source.Canary(r.Context(), model, version)
		if err != nil {
			return view{}, err
		}
		// c is nil if the canary was rolled out to all nodes after this request read the state.
		if c != nil {
			body.Trial = newCanaryComparison(version, c)
		}
	}
	return view{"release", "releases", fmt.Sprintf("%s version %d", rel.Model, rel.Version), body}, nil
}
