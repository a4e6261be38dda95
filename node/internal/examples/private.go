package examples

import (
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/internal/job/protect"
)

// Private has the rows of a private job. Their number and size decide only how they are read, and
// never whether: nothing here fails for lack of memory, and no limit of rows applies.
//
// A user counts with the first MaxRowsPerUser rows. That number follows from the budget and the
// schema, so what a user adds still depends on nobody else's rows. Rows that are read at once are
// no more, so the rule holds for them, too.
type Private struct {
	*rows
	privacy    fedavg.Privacy
	maxPerUser int
}

// MaxRowsPerUser is the number of a user's rows that a private job of a schema uses.
func (r *Reader) MaxRowsPerUser() int {
	each := r.rowBytes() + ownerRowBytes + 4*int64(r.schema.Features()) + 4
	return int(min(max(r.maxBytes/8*7/each, 1), 1<<30))
}

// Private returns the rows of a private job that are of some days. The error wraps
// store.ErrUnstableSplit if an import does not suit it, or is ErrNoKey.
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

// users returns windows of whole users, for about a share of them.
func (p *Private) users(share float64) *ownerReader {
	place, _ := p.schema.Place(p.privacy.User)
	o := p.byOwner(place, min(p.maxPerUser, p.n), share*float64(p.n))
	o.truncate = true
	return o
}

// eachUserWindow calls do for each window of a pass.
func eachUserWindow(o *ownerReader, do func([]schemas.Row)) error {
	for o.begin(0); !o.done; {
		if err := o.fill(); err != nil {
			return err
		}
		do(o.gathered())
	}
	return nil
}

// Enter returns the node's noised count and statistics.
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

// Count returns the noised number of units for a round of a job with a window.
func (p *Private) Count(round uint64, rng protect.RandSource) (_ protect.NoisedStats, err error) {
	units := p.n
	if user := p.privacy.User; user != "" {
		units = 0
		err = eachUserWindow(p.users(1),
			func(rows []schemas.Row) { units += len(p.schema.Users(rows, user)) })
	}
	return protect.NoisedCount(p.privacy, units, round, rng), err
}

// Train makes the work that of DP-SGD on these rows.
func (p *Private) Train(
	e protect.NoisedStats, a *fedavg.Algorithm, stats *schemas.Statistics, work *fedavg.Work,
	rng protect.RandSource,
) error {
	user := p.privacy.User
	if p.n <= p.maxPerUser {
		var all []schemas.Row
		var err error
		if user != "" {
			err = eachUserWindow(p.users(1), func(rows []schemas.Row) { all = rows }) // in one window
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

// adder takes sampled examples, see model.Private.
type adder = func(x, y []float32, units [][]int32)

// drawRows samples block by block. Each row has a draw of its own, so these are the rows that one
// sample of all would have.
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

// drawUsers reads the users of a step, with all their rows.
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
