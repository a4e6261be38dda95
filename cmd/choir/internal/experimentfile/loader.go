package experimentfile

import (
	"context"
	"path/filepath"
	"sync"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/data/validate"
	"choir.example/internal/textencoder/vectors"
	"choir.example/simulate/dataset"
)

// Loader reads data sets. Each seed reads a file again, but a loader warns of it once, and encodes
// each text once.
type Loader struct {
	dataset.Loader

	// mu guards the fields below, and lets one file at a time show its progress.
	mu    sync.Mutex
	files encoderloader.Files // of all schemas so far; their encoders cache
	last  *schemas.Schema
}

// NewLoader returns a loader that stops fetching and encoding when ctx ends.
func NewLoader(ctx context.Context, t *cli.Terminal) *Loader {
	var warned sync.Map // by path
	l := &Loader{files: encoderloader.Files{Bytes: map[string][]byte{}, Set: vectors.Set{}}}
	l.Schema = func(path string) (*schemas.Schema, error) { return l.resolve(ctx, t, path) }
	l.Encode = func(s *schemas.Schema, rows []schemas.Row) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		cut, err := l.files.Put(ctx, t, s, rows)
		encoderloader.WarnTruncated(t, cut)
		return err
	}
	l.Doubtful = func(path string, skipped validate.Skipped) {
		if _, seen := warned.LoadOrStore(path, true); !seen {
			rowsfile.PrintWarnings(t, skipped, withSetFlags("--numbers 1.249,5 or 1,249.5"))
		}
	}
	return l
}

// resolve reads a schema, and gets its encoders.
func (l *Loader) resolve(
	ctx context.Context, t *cli.Terminal, path string,
) (*schemas.Schema, error) {
	s, err := rowsfile.ReadSchema(path)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s, files, err := encoderloader.Resolve(ctx, t, s, filepath.Dir(path))
	for digest, e := range files.Set {
		if l.files.Set[digest] == nil {
			l.files.Bytes[digest] = files.Bytes[digest]
			l.files.Set[digest] = &cachingEncoder{encoder: e}
		}
	}
	l.last = s
	return s, err
}

// Attach returns a model's file with the encoders of the schema that the loader read last.
func (l *Loader) Attach(file []byte) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !vectors.NeedsEncoder(l.last) {
		return file, nil
	}
	return l.files.Attach(file, l.last)
}

// cachingEncoder encodes a text once, and reports that it is cut only then.
type cachingEncoder struct {
	encoder vectors.Encoder
	vectors sync.Map // vectors by text
}

func (r *cachingEncoder) Round(text string) (_ textvalue.Rounded, cut bool) {
	if vector, ok := r.vectors.Load(text); ok {
		return vector.(textvalue.Rounded), false
	}
	vector, cut := r.encoder.Round(text)
	r.vectors.Store(text, vector)
	return vector, cut
}
