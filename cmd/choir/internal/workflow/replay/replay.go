// Package replay implements choir simulate replay, which backtests a recurring job on a file of
// dated rows, period by period. Each period is scored on the predictions that the nodes serve
// before they receive its rows. Then the rows arrive, the job runs, and the nodes accept or reject
// the new release.
//
//	file, err := replay.Read(source)
//	result, err := replay.Run(ctx, file, replay.Config{Job: job})
//
// Run replays a whole file. A Player replays one period at a time on a Fleet of real nodes and
// coordinators from package federation. On their simulated clock every period lasts one day,
// whatever its length in the file.
package replay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// Day is how far the federation's clock advances for each period. It is also the job's interval
// between runs.
const Day = 24 * time.Hour

// Config configures a replay.
type Config struct {
	Job      *choirv1.SubmitJobRequest // the job to replay; prepare its description with AdaptJob
	Encoders map[string][]byte         // files of the job's encoders, by digest
	// Feedback selects how a period's rows reach the nodes after the nodes have made predictions
	// for them. If it is true, the labels are sent as feedback on the predictions. Otherwise the
	// rows are imported, as the lines of totals always are.
	Feedback     bool
	Coordinators int           // number of coordinators; 0 means 1
	Log          *slog.Logger  // logger for nodes and coordinators; may be nil
	Progress     func(*Period) // called after each period, before it has metrics; may be nil

	// OnUpload is called before a node sends an update, and the node waits until it returns. It may
	// be nil.
	OnUpload func(node string)
}

func (c Config) trainsBaskets() bool { return jobspec.Declare(c.Job.Spec).Family.UsesLog }

// Run replays a whole file. It removes the nodes' directories before it returns.
func Run(ctx context.Context, f *File, c Config) (_ *Result, err error) {
	c.Feedback = c.Feedback && f.source.Schema.Problem() != schemas.Totals
	if c.Feedback && arrivalDelay(f.source.Schema) > 0 {
		return nil, usererr.Usage("--feedback cannot be used with a label delay or a horizon of "+
			"several steps, because nodes keep their predictions for only a day", "omit --feedback")
	}
	events := f.source.Schema.Problem() == schemas.Events
	if events {
		if err = f.checkEvents(c); err == nil {
			f, err = f.byVisitor()
		}
	} else if c.trainsBaskets() {
		f, err = f.byCustomer()
	}
	if err != nil {
		return nil, err
	}
	if len(f.nodes) == 1 { // a single series
		c.Job.Spec.MinimumCohort = 1
	}
	p, err := NewPlayer(ctx, f.table.schema, f.nodes, c)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if events {
		p.events = f.newEventSample()
	}
	if err := p.Begin(ctx, f.periods[:f.first]); err != nil {
		return nil, err
	}
	for i := f.first; i < len(f.periods); i++ {
		scored, err := p.Play(ctx, f.periods[i], c.Feedback)
		// Let the job retrain after each period except the last. After the last period, no rows
		// remain on which to evaluate a new release.
		if err == nil && i+1 < len(f.periods) {
			scored.Activity, err = p.NextDay(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("period %s: %w", f.periods[i].Name, err)
		}
		if c.Progress != nil {
			c.Progress(scored)
		}
	}
	return p.result(f, c)
}
