// Package replay backtests a recurring job on a file of dated rows, period by period. Each period
// is scored on the predictions that the nodes serve before its rows reach them. Then the rows
// arrive, the job runs, and the nodes accept or refuse its release.
//
//	file, err := replay.Read(source)
//	result, err := replay.Run(ctx, file, replay.Config{Job: job})
//
// Run plays a whole file. A Player plays one period at a time, on a Fleet of real nodes and
// coordinators from package federation. On their clock every period lasts a day, however long it is
// in the file.
package replay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// Day is how far the federation's clock moves for each period, and so the job's every.
const Day = 24 * time.Hour

// Config says how to play a file.
type Config struct {
	Job      *choirv1.SubmitJobRequest // of a job that AdaptJob has changed
	Encoders map[string][]byte         // files of the job's encoders, by digest
	// scored rows arrive as feedback on their predictions, instead of as imports
	Feedback     bool
	Coordinators int           // 0 means 1
	Log          *slog.Logger  // of nodes and coordinators
	Progress     func(*Period) // called after each scored period; may be nil

	OnUpload func(node string) // called before a node sends an update, which it delays; may be nil
}

// Run plays a file. It keeps nothing: the nodes' directories are gone when it returns.
func Run(ctx context.Context, f *File, c Config) (_ *Result, err error) {
	p, err := NewPlayer(ctx, f.table.schema, f.nodes, c)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if err := p.Begin(ctx, f.periods[:f.first]); err != nil {
		return nil, err
	}
	for i := f.first; i < len(f.periods); i++ {
		scored, err := p.Play(ctx, f.periods[i], c.Feedback)
		if err == nil && i+1 < len(f.periods) { // no rows would score the last run
			scored.Activity, err = p.NextDay(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("period %s: %w", f.periods[i].Name, err)
		}
		if c.Progress != nil {
			c.Progress(scored)
		}
	}
	return p.result(f, c), nil
}
