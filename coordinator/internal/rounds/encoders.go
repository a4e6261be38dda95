package rounds

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"

	"choir.example/coordinator/internal/blobs"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/memory"
	"choir.example/internal/state"
	"choir.example/internal/textencoder"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"

	"golang.org/x/sync/errgroup"
)

// ErrEncoder matches errors caused by an invalid text encoder, or by a job that refers to an
// encoder incorrectly.
var ErrEncoder = errors.New("invalid encoder")

func badEncoder(format string, args ...any) error {
	return usererr.WithKind(fmt.Errorf(format, args...), ErrEncoder)
}

// CheckEncoders checks the text encoders of a new job. Each encoder must match the schema and be
// stored on a majority of the coordinators. A job that cannot be parsed passes this check, because
// other checks reject it.
func (rs *Rounds) CheckEncoders(ctx context.Context, spec *choirv1.JobSpec) error {
	if spec == nil || jobspec.IsQuery(spec) {
		return nil
	}
	schema, _ := jobspec.Schema(spec)
	named := jobspec.Encoders(spec)
	for c := range vectors.Columns(schema) {
		i := slices.IndexFunc(named, func(e jobspec.Encoder) bool { return e.Column == c.Name })
		if i < 0 {
			return badEncoder("column %s names the encoder %s but not its digest; use choir job submit, "+
				"which downloads the encoder and fills in the digest", c.Name, c.Encoder)
		}
		switch dim, err := rs.HoldEncoder(ctx, named[i].Blob); {
		case errors.Is(err, blobs.ErrMissing):
			return badEncoder("column %s: the coordinators do not have the encoder %s with digest %s; use "+
				"choir job submit, which uploads it", c.Name, c.Encoder, c.Digest)
		case err != nil:
			return fmt.Errorf("column %s: %w", c.Name, err)
		case dim != c.Dim:
			return badEncoder("column %s: dim is %d, but the encoder %s produces vectors with %d dimensions",
				c.Name,
				c.Dim, c.Encoder, dim)
		}
	}
	return nil
}

// HoldEncoder makes sure that a text encoder is valid and is stored on a majority of the
// coordinators. At least one coordinator must already have the file. It returns the dimension of
// the encoder's vectors.
func (rs *Rounds) HoldEncoder(ctx context.Context, id state.Digest) (dim int, err error) {
	err = rs.withEncoder(ctx, id, func(e *textencoder.Encoder) error {
		dim = e.Width()
		return nil
	})
	if err != nil {
		return 0, err
	}
	return dim, rs.blobs.Replicate(ctx, id)
}

// withEncoder loads a text encoder into memory, calls `use` with it, and then frees it.
func (rs *Rounds) withEncoder(
	ctx context.Context, id state.Digest, use func(*textencoder.Encoder) error,
) error {
	size := 0
	defer func() { memory.Release(size) }()
	file, err := rs.blobs.ReadOnce(ctx, id)
	if err != nil {
		return err
	}
	size = len(file)
	e, err := textencoder.Open(file)
	if err != nil {
		return usererr.WithKind(err, ErrEncoder)
	}
	return use(e)
}

// CheckEncoder returns an error if an encoder file of the given size does not fit in this
// coordinator's memory.
func (m *Memory) CheckEncoder(bytes int64) error {
	if m.limit == 0 || baseMemory+bytes <= m.limit {
		return nil
	}
	return fmt.Errorf("the encoder needs about %s of memory on a coordinator, but %s has %s; give "+
		"the coordinator more memory and raise its memory setting, or use a smaller encoder",
		memory.FormatSize(baseMemory+bytes),
		m.jobs.blobs.Self, memory.FormatSize(m.limit))
}

// publicVectors caches the text embeddings of public datasets, so that the leader encodes each text
// only once. A dataset's embeddings are kept as long as an unfinished job uses the dataset.
type publicVectors struct {
	mu    sync.Mutex // guards byKey
	byKey map[vectorsKey]*setVectors
}

type vectorsKey struct {
	set, encoder state.Digest
	column       string
}

type setVectors struct {
	mu sync.Mutex // held while byRow is computed or read
	// byRow holds the embedding vector of each row. An entry is nil if the row has no text, or if
	// its text has not been encoded yet.
	byRow []textvalue.Rounded
}

func (p *publicVectors) of(key vectorsKey) *setVectors {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byKey == nil {
		p.byKey = map[vectorsKey]*setVectors{}
	}
	if p.byKey[key] == nil {
		p.byKey[key] = &setVectors{}
	}
	return p.byKey[key]
}

// prune deletes the cached vectors that no unfinished job needs.
func (p *publicVectors) prune(s *state.State) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.byKey, func(key vectorsKey, _ *setVectors) bool {
		for _, j := range s.Jobs {
			if j.Ended() {
				continue
			}
			spec, set := j.MustSpec(), string(key.set[:])
			if (string(spec.Validation) == set || string(spec.Public) == set) &&
				slices.Contains(state.EncoderBlobs(spec), key.encoder) {
				return false
			}
		}
		return true
	})
}

// putVectors replaces the texts in the rows of a public dataset with their embedding vectors.
func (rs *Rounds) putVectors(
	ctx context.Context, spec *choirv1.JobSpec, set state.Digest, s *schemas.Schema,
	rows []schemas.Row,
) error {
	for _, e := range jobspec.Encoders(spec) {
		from, to := s.Place(e.Column)
		known := rs.vectors.of(vectorsKey{set, e.Blob, e.Column})
		if err := rs.putColumn(ctx, known, e, rows, from, to); err != nil {
			return err
		}
	}
	return nil
}

func (rs *Rounds) putColumn(
	ctx context.Context, known *setVectors, e jobspec.Encoder, rows []schemas.Row, from, to int,
) error {
	known.mu.Lock()
	defer known.mu.Unlock()
	if len(known.byRow) != len(rows) {
		known.byRow = make([]textvalue.Rounded, len(rows))
	}
	var lacking []int
	for i, row := range rows {
		if known.byRow[i] == nil && textvalue.FormOf(row[from:to]) == textvalue.Text {
			lacking = append(lacking, i)
		}
	}
	err := rs.encode(ctx, e, lacking, func(with *textencoder.Encoder, i int) {
		known.byRow[i], _ = with.Round(textvalue.TextOf(rows[i][from:to]))
	})
	for i, vector := range known.byRow {
		if vector != nil {
			textvalue.PutVector(rows[i][from:to], vector)
		}
	}
	return err
}

// encode loads the text encoder e and calls the function `one` for each of the given rows. The
// calls run in parallel on half of the processors.
func (rs *Rounds) encode(
	ctx context.Context, e jobspec.Encoder, rows []int, one func(with *textencoder.Encoder, row int),
) error {
	if len(rows) == 0 {
		return nil
	}
	rs.Config.Log.Info("encoding the texts of a public dataset", "encoder", e.Name, "texts", len(rows))
	err := rs.withEncoder(ctx, e.Blob, func(with *textencoder.Encoder) error {
		var group errgroup.Group
		group.SetLimit(max(runtime.GOMAXPROCS(0)/2, 1))
		for i := 0; i < len(rows) && ctx.Err() == nil; i++ {
			group.Go(func() error {
				one(with, rows[i])
				return nil
			})
		}
		return group.Wait()
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return abandonf("cannot load the encoder %s: %v", e.Name, err)
	}
	return nil
}
