package experimentfile

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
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

// Loader loads the data sets of experiments. A file is read again for each seed, but the loader
// prints the file's warnings only once and encodes each text only once.
type Loader struct {
	dataset.Loader

	// mu guards the fields below. It also ensures that only one progress meter is shown at a time.
	mu sync.Mutex
	// files holds the text encoders of all schemas read so far. Each encoder caches the vectors
	// that it has computed.
	files   encoderloader.Files
	byPath  map[string]*schemas.Schema
	printed []string // warnings that the user has seen
}

// NewLoader returns a loader that stops downloading and encoding when ctx is done.
func NewLoader(ctx context.Context, t *cli.Terminal) *Loader {
	var warned sync.Map // each file's warnings that were printed
	l := &Loader{files: encoderloader.Files{Bytes: map[string][]byte{}, Set: vectors.Set{}}}
	l.byPath = map[string]*schemas.Schema{}
	l.Schema = func(path string) (*schemas.Schema, error) { return l.resolve(ctx, t, path) }
	l.EncodeAndCount = func(s *schemas.Schema, rows []schemas.Row) (int, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.files.Put(ctx, t, s, rows)
	}
	l.Warn = func(path string, skipped validate.Skipped) {
		texts := validate.Summary(path, skipped)
		if _, seen := warned.LoadOrStore(path+strings.Join(texts, "\n"), true); !seen {
			rowsfile.PrintWarnings(t, skipped, withSetFlags("--numbers 1.249,5 or 1,249.5"))
			l.mu.Lock()
			defer l.mu.Unlock()
			l.printed = append(l.printed, texts...)
		}
	}
	return l
}

// Unprinted returns the notes that do not repeat a warning that the loader has printed.
func (l *Loader) Unprinted(notes []string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(notes), func(note string) bool {
		return slices.ContainsFunc(l.printed, func(w string) bool { return strings.Contains(note, w) })
	})
}

// resolve reads a schema and loads its encoders.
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
	l.byPath[path] = s
	return s, err
}

// Attach embeds the encoders of a schema in a model file, and returns the result. `schema` is the
// path from which the loader has read the schema, or "" if the data has no schema file.
func (l *Loader) Attach(schema string, file []byte) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !vectors.NeedsEncoder(l.byPath[schema]) {
		return file, nil
	}
	return l.files.Attach(file, l.byPath[schema])
}

// cachingEncoder caches the result for each text.
type cachingEncoder struct {
	encoder vectors.Encoder
	results sync.Map // encodedText by text
}

type encodedText struct {
	vector textvalue.Rounded
	cut    bool
}

func (r *cachingEncoder) Round(text string) (_ textvalue.Rounded, cut bool) {
	cached, _ := r.results.Load(text)
	e, ok := cached.(encodedText)
	if !ok {
		e.vector, e.cut = r.encoder.Round(text)
		r.results.Store(text, e)
	}
	return e.vector, e.cut
}
