package consolepages

import (
	"net/http"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/runs"
	"choir.example/internal/state"
)

// jobRow is one row in the list of jobs.
type jobRow struct {
	Name, State, Model string
	Notice             advice.Text
	NextRun            string
	Release            uint64
	Restores           uint64 // the release to which Release rolled back, or 0
	Latest             runs.Run
}

type jobsBody struct {
	Rows  []jobRow
	Pager pager
}

func (c *console) jobs(r *http.Request, s *state.State) (view, error) {
	all := s.ListedJobs()
	b := jobsBody{Pager: pageBy(r, "from", runRows, len(all))}
	for _, name := range pageSlice(b.Pager, all) {
		j := s.Jobs[name]
		spec, err := j.JobSpec()
		if err != nil {
			return view{}, err
		}
		row := jobRow{Name: name, State: j.Shown(), Model: spec.Model, NextRun: nextRunOf(j),
			Latest: runs.Of(s.RunStatuses(j, 1))[0]}
		row.Release, _ = s.Result(j)
		if r, ok := rollbackAfter(s, spec.Model, row.Release); ok {
			row.Release = r.Version
			row.Restores = r.From
		}
		notice := noticeOf(s, j)
		if mayWait(row.State) {
			notice, _ = c.obstacles(r, s, j)
		}
		if row.Latest.Reason == "" || j.Halted != "" ||
			!strings.Contains(notice.String(), row.Latest.Reason) {
			row.Notice = shorten(notice)
		}
		b.Rows = append(b.Rows, row)
	}
	return view{"jobs", "jobs", "Jobs", b}, nil
}

// nextRunOf returns the time of a resting job's next run, and "" for other jobs.
func nextRunOf(j *state.Job) string {
	if j.Shown() != state.JobResting {
		return ""
	}
	return formatMinute(j.Wakes)
}
