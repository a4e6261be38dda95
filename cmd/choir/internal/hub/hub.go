// Package hub downloads a text encoder from the Hugging Face Hub or a mirror.
//
//	dir, err := hub.Fetch(ctx, hub.FromEnvironment(os.Getenv), "intfloat/e5-small-v2", progress)
//
// Files are stored in the cache of Python's huggingface_hub, with the same layout, so choir and
// Python share downloads. Only the files that package textencoder reads are downloaded. Each has a
// size limit and is verified against the hash that the hub reports. The package only adds to the
// cache: it never removes or replaces a file, except for its own unfinished downloads.
//
// Only CLI commands that a user runs use this package. Nodes and coordinators never contact the
// hub.
package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"choir.example/internal/textencoder"
)

// ErrUnreachable is wrapped by errors that come from the network or the hub, as opposed to errors
// in the model itself.
var ErrUnreachable = errors.New("download failed")

var (
	namePattern = regexp.MustCompile(
		`^\w[\w.-]{0,95}/\w[\w.-]{0,95}(@\w[\w.-]{0,95}(/\w[\w.-]{0,95}){0,7})?$`)
	commitPattern = regexp.MustCompile(`^[0-9a-f]{40}$`)
	hashPattern   = regexp.MustCompile(`^[0-9a-f]{40}([0-9a-f]{24})?$`)
)

// IsName reports whether name has the form OWNER/MODEL or OWNER/MODEL@REVISION. A revision is a
// commit, a tag or a branch.
func IsName(name string) bool {
	repository, _, _ := strings.Cut(name, "@")
	return namePattern.MatchString(name) && !strings.Contains(repository, "--") &&
		!strings.Contains(name, "..")
}

// Names of the large files, which textencoder.Check does not read.
const (
	tokenizerFile  = "tokenizer.json"
	vocabularyFile = "vocab.txt" // fallback if tokenizerFile is missing
	weightsFile    = "model.safetensors"
)

// maxBytesOf returns the download size limit for a file. It matches the limit in package
// textencoder.
func maxBytesOf(file string) int64 {
	switch file {
	case weightsFile:
		return 1 << 30
	case tokenizerFile, vocabularyFile:
		return 32 << 20
	}
	return 1 << 20
}

// Fetch downloads a model if necessary and returns its directory in the cache. A cached model is
// never updated to a newer revision, so on one machine a name always refers to the same model. The
// weights are downloaded last, and only if package textencoder supports the model's settings and
// tokeniser. The progress callback receives the downloaded and total bytes of the current file.
//
// Even for a cached model, Fetch queries the hub once for each optional file that is neither cached
// nor marked as absent. If such a query fails, the model is still usable, so Fetch returns both the
// directory and the error. The caller must then show the error to the user.
func Fetch(
	ctx context.Context, c Config, name string, progress func(done, total uint64),
) (folder string, _ error) {
	switch {
	case !IsName(name):
		return "", errors.New("expected a model name of the form OWNER/MODEL or OWNER/MODEL@REVISION")
	case c.Cache == "":
		return "", fmt.Errorf("%w: there is no cache directory; set HF_HOME", ErrUnreachable)
	}
	m := newCachedModel(c, name, progress)
	if err := m.readRef(); err != nil {
		return "", err
	}
	usable := m.isUsable()
	if c.Offline && !usable {
		return "", fmt.Errorf("%w: the model is not cached in %s, and %s",
			ErrUnreachable, c.Cache, offlineCause)
	}
	defer m.client.CloseIdleConnections()
	// `failure` holds the first download error. It is tracked separately because textencoder.Check
	// mistakes a failed download for a missing optional file.
	var failure error
	need := func(file string) error {
		if failure != nil {
			return failure
		}
		err := m.ensureOptionalFile(ctx, file)
		if !errors.Is(err, fs.ErrNotExist) {
			failure = err
		}
		return err
	}
	err := textencoder.Check(lazyFS{m, need})
	// Compiling a large tokenizer.json takes about a second, so skip it for a fully cached model.
	if err == nil && !(usable && m.hasFile(tokenizerFile)) {
		err = textencoder.CheckTokeniser(lazyFS{m, need})
	}
	if usable && ctx.Err() == nil {
		// All required files are cached, so return the directory even if the checks above failed.
		// If the model is unsupported, textencoder.Convert reports that later.
		return m.snapshot(), failure
	}
	if failure == nil && err != nil && m.hasSnapshot() {
		// The model was rejected, but a corrupt cached file could be the cause. Verify the hashes,
		// so that a damaged cache is not reported as an unsupported model.
		failure = Verify(m.snapshot())
	}
	if err = cmp.Or(failure, err); err != nil {
		return "", err
	}
	if err := m.ensureFile(ctx, weightsFile); errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("the model has no %s in revision %.12s", weightsFile, m.commit)
	} else if err != nil {
		return "", err
	}
	if err := m.writeRef(); err != nil {
		return "", err
	}
	return m.snapshot(), nil
}

// lazyFS is an fs.FS for a model directory that downloads each file when it is opened.
type lazyFS struct {
	model      *cachedModel
	ensureFile func(file string) error
}

func (l lazyFS) Open(name string) (fs.File, error) {
	if err := l.ensureFile(name); err != nil {
		return nil, err
	}
	return os.DirFS(l.model.snapshot()).Open(name)
}
