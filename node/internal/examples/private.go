package examples

import (
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/internal/job/protect"
)

// Private reads the rows of a differentially private job. It works for any number and size of rows:
// no method fails for lack of memory, and there is no limit on the total number of rows.
//
// Each user contributes at most their first MaxRowsPerUser rows. That limit depends only on the
// memory budget and the schema, so one user's contribution does not depend on other users' rows.
// Private loads all rows at once only if there are at most MaxRowsPerUser in total, so no user can
// exceed the limit that way.
type Private struct {
	*rows
	privacy    fedavg.Privacy
	maxPerUser int
}

// historyRowBytes is the memory of a row in its batch's history index, if each user has one row.
const historyRowBytes = 128

// MaxRowsPerUser returns the maximum number of rows per user that a private job with the reader's
// schema uses.
func (r *Reader) MaxRowsPerUser() int {
	each := r.rowBytes() + ownerRowBytes + 4*int64(r.schema.Features()) + 4
	if r.history != nil {
		each += historyRowBytes
	}
	return int(min(max(r.maxBytes/8*7/each, 1), 1<<30))
}

// Private returns the rows for a private job. If `days` is not nil, it selects only the rows of
// those days. That requires a key column; without one, the error is ErrNoKey. The error wraps
// store.ErrUnstableSplit if an import was split into training and validation rows in a way that
// private jobs cannot use.
func (r *Reader) Private(p fedavg.Privacy, days protect.DayIndex) (_ *Private, err error) {
	if err := r.snapshot.CheckStableSplit(); err != nil {
		return nil, err
	}
	var s *rows
	if days == nil {
		s, err = r.count(filter{from: earliest, until: noDeadline})
	} else {
		s, err = r.rowsIn(days, p.User)
	}
	if err != nil {
		return nil, err
	}
	r.release()
	r.reserve(0, min(r.maxBytes, r.maxBytes/int64(r.MaxRowsPerUser())*int64(s.n)))
	return &Private{s, p, r.MaxRowsPerUser()}, nil
}

// users returns a reader that keeps all rows of each user in the same batch. `share` is the
// expected fraction of users that will be selected.
func (p *Private) users(share float64) *ownerReader {
	place, _ := p.schema.Place(p.privacy.User)
	o := p.byOwner(place, min(p.maxPerUser, p.n), share*float64(p.n))
	o.truncate = true
	return o
}

// eachUserWindow makes one pass over the rows, and calls do with each batch. A user's rows are
// never split across batches.
func eachUserWindow(o *ownerReader, do func([]schemas.Row)) error {
	for o.begin(0); !o.done; {
		if err := o.fill(); err != nil {
			return err
		}
		do(o.gathered())
	}
	return nil
}

// Enter returns the number of rows or users and the column statistics, both with noise added. The
// node needs them when it joins a private job.
func (p *Private) Enter(rng protect.RandSource) (protect.NoisedStats, error) {
	sums, err := protect.NewSums(p.privacy, p.schema), error(nil)
	if p.privacy.User != "" {
		err = eachUserWindow(p.users(1), sums.Add)
	} else {
		err = p.inOrder(p.rowsThatFit(p.scanBytes()),
			func(rows []schemas.Row) error { sums.Add(rows); return nil })
	}
	if err != nil {
		return protect.NoisedStats{}, err
	}
	return sums.Noised(rng), nil
}

// Count returns the number of privacy units (rows or users), with noise added. It is used in each
// round of a private job that reads only recent days (the `window` setting).
func (p *Private) Count(round uint64, rng protect.RandSource) (_ protect.NoisedStats, err error) {
	units := p.n
	if user := p.privacy.User; user != "" {
		units = 0
		err = eachUserWindow(p.users(1),
			func(rows []schemas.Row) { units += len(p.schema.Users(rows, user)) })
	}
	return protect.NoisedCount(p.privacy, units, round, rng), err
}

// Train configures `work` to run DP-SGD on these rows.
func (p *Private) Train(
	e protect.NoisedStats, a *fedavg.Algorithm, stats *schemas.Statistics, work *fedavg.Work,
	rng protect.RandSource,
) error {
	user := p.privacy.User
	if p.n <= p.maxPerUser {
		var all []schemas.Row
		var err error
		if user != "" {
			// All rows fit in one batch, so the callback runs only once.
			err = eachUserWindow(p.users(1), func(rows []schemas.Row) { all = rows })
		} else {
			err = p.inOrder(p.n, func(rows []schemas.Row) error { all = rows; return nil })
		}
		work.X, work.Y = stats.Matrix(all)
		e.ConfigureDPSGD(work, a, p.schema.Users(all, user), rng)
		return err
	}
	e.ConfigureDPSGD(work, a, nil, rng)
	if user != "" {
		work.Private.Draw = p.drawUsers(stats, protect.SampleUsers(p.privacy, work.Round, rng))
	} else {
		work.Private.Draw = p.drawRows(stats, work.Private.Sample)
	}
	return nil
}

// adder is a callback that receives the examples that were sampled for a DP-SGD step. See
// model.Private.
type adder = func(x, y []float32, units [][]int32)

// drawRows returns a function that samples the rows for one DP-SGD step, one block at a time. Each
// row is drawn independently, so the result is the same as sampling from all rows at once.
func (p *Private) drawRows(stats *schemas.Statistics, sample func(int) []int32) func(adder) error {
	width := stats.Schema().Features()
	w := newWindow(family.ChunkRows(max(width, 2*p.values)), p.values)
	x, y := make([]float32, cap(w.rows)*width), make([]float32, cap(w.rows))
	return func(add adder) error {
		flush := func() {
			n := len(w.rows)
			stats.RowFeatures(w.rows, x[:n*width])
			stats.RowLabels(w.rows, y[:n])
			add(x[:n*width], y[:n], nil)
			w.reset()
		}
		for block, n := range p.counts {
			drawn, at := sample(int(n)), int32(-1)
			if len(drawn) == 0 {
				continue
			}
			if err := p.read(block, func(row schemas.Row, _ bool) {
				if at++; len(drawn) > 0 && drawn[0] == at {
					drawn = drawn[1:]
					if w.add(p.withVectors(row)) && p.encodeErr == nil {
						flush()
					}
				}
			}); err != nil {
				return err
			}
		}
		flush()
		return nil
	}
}

// drawUsers returns a function that samples the users for one training step and reads all their
// rows.
func (p *Private) drawUsers(
	stats *schemas.Statistics, sample func() func(uint64) bool,
) func(adder) error {
	o, width := p.users(p.privacy.SampleRate), stats.Schema().Features()
	x, y := make([]float32, p.maxPerUser*width), make([]float32, p.maxPerUser)
	return func(add adder) error {
		o.pick = sample()
		return eachUserWindow(o, func(rows []schemas.Row) {
			n := len(rows)
			stats.RowFeatures(rows, x[:n*width])
			stats.RowLabels(rows, y[:n])
			add(x[:n*width], y[:n], p.schema.Users(rows, p.privacy.User))
		})
	}
}
