// Package hub fetches a text encoder from Hugging Face's hub, or from a mirror of it.
//
//	folder, err := hub.Fetch(ctx, hub.FromEnvironment(os.Getenv), "intfloat/e5-small-v2", progress)
//
// Files go into the cache of Python's huggingface_hub, in its layout, so each program finds what
// the other has fetched. Only the files that package textencoder reads are fetched, each within a
// limit, and checked against the hash that the hub states. The package only adds to the cache: it
// removes or replaces no file but its own unfinished downloads.
//
// Only commands that a person runs use this package. Nodes and coordinators contact no hub.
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

// ErrUnreachable marks the errors of the network and of the hub, as opposed to those of a model.
var ErrUnreachable = errors.New("no download")

var (
	namePattern = regexp.MustCompile(
		`^\w[\w.-]{0,95}/\w[\w.-]{0,95}(@\w[\w.-]{0,95}(/\w[\w.-]{0,95}){0,7})?$`)
	commitPattern = regexp.MustCompile(`^[0-9a-f]{40}$`)
	hashPattern   = regexp.MustCompile(`^[0-9a-f]{40}([0-9a-f]{24})?$`)
)

// IsName reports whether a text has the form of a model's name: OWNER/MODEL, perhaps with
// @REVISION. A revision is a commit, a tag or a branch.
func IsName(name string) bool {
	repository, _, _ := strings.Cut(name, "@")
	return namePattern.MatchString(name) && !strings.Contains(repository, "--") &&
		!strings.Contains(name, "..")
}

// The files that textencoder.Check does not read.
const (
	tokenizerFile  = "tokenizer.json"
	vocabularyFile = "vocab.txt" // stands in for a missing tokenizerFile
	weightsFile    = "model.safetensors"
)

// maxBytesOf returns the most bytes that are fetched of a file, as package textencoder reads no
// more.
func maxBytesOf(file string) int64 {
	switch file {
	case weightsFile:
		return 1 << 30
	case tokenizerFile, vocabularyFile:
		return 32 << 20
	}
	return 1 << 20
}

// Fetch returns the folder of a model in the cache. A model that is there keeps its revision, so a
// name keeps its meaning on one machine. The weights come last, so a model whose settings or
// tokeniser package textencoder refuses costs none. Progress is that of the current file, in bytes.
//
// The hub is asked once for each optional file that the cache lacks and has not marked as absent.
// If only that fails, Fetch returns the folder with the error, which the caller must show.
func Fetch(
	ctx context.Context, c Config, name string, progress func(done, total uint64),
) (folder string, _ error) {
	switch {
	case !IsName(name):
		return "", errors.New("want a name of the form OWNER/MODEL or OWNER/MODEL@REVISION")
	case c.Cache == "":
		return "", fmt.Errorf("%w: there is no directory for it; set HF_HOME", ErrUnreachable)
	}
	m := newCachedModel(c, name, progress)
	if err := m.readRef(); err != nil {
		return "", err
	}
	usable := m.isUsable()
	if c.Offline && !usable {
		return "", fmt.Errorf("%w: it is not in %s, and HF_HUB_OFFLINE is set", ErrUnreachable, c.Cache)
	}
	defer m.client.CloseIdleConnections()
	var failure error // of a download; Check would take a missing file for an optional one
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
	// Compiling a large tokenizer.json takes a second, which a complete model should not cost.
	if err == nil && !(usable && m.hasFile(tokenizerFile)) {
		err = textencoder.CheckTokeniser(lazyFS{m, need})
	}
	if usable && ctx.Err() == nil {
		return m.snapshot(), failure // a refusal comes again when the folder is read
	}
	if failure == nil && err != nil && m.hasSnapshot() {
		failure = Verify(m.snapshot()) // damage must not pass for an unsupported model
	}
	if err = cmp.Or(failure, err); err != nil {
		return "", err
	}
	if err := m.ensureFile(ctx, weightsFile); errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("it has no %s in revision %.12s", weightsFile, m.commit)
	} else if err != nil {
		return "", err
	}
	if err := m.writeRef(); err != nil {
		return "", err
	}
	return m.snapshot(), nil
}

// lazyFS is a model's folder that fetches a file when it is opened.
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
