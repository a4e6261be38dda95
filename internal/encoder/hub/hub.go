// Package hub fetches a text encoder from Hugging Face's hub, or from a mirror of it.
//
//	folder, err := hub.Fetch(ctx, hub.FromEnvironment(os.Getenv), "intfloat/e5-small-v2", progress)
//
// Files go into the cache of Python's huggingface_hub, in its layout, so each program finds what
// the other has fetched. Only the JSON files and the safetensors that package encoder reads are
// fetched, each within a limit, and checked against the hash that the hub states.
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
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/encoder"
)

// ErrUnreachable marks the errors of the network and of the hub, as opposed to those of a model.
var ErrUnreachable = errors.New("no download")

// Config says where models come from, and where they are kept.
type Config struct {
	Endpoint string // the hub's address
	Token    string // goes only to Endpoint; may be empty
	Cache    string // directory; empty if the user has no home
	Offline  bool   // whether only the cache is read
	// time without an answer after which a download stops; 0 means a minute
	Patience time.Duration
}

// FromEnvironment reads the variables of huggingface_hub.
func FromEnvironment(getenv func(string) string) Config {
	home := getenv("HF_HOME")
	user := cmp.Or(getenv("HOME"), getenv("USERPROFILE"))
	switch caches := getenv("XDG_CACHE_HOME"); {
	case home != "":
	case caches != "":
		home = filepath.Join(caches, "huggingface")
	case user != "":
		home = filepath.Join(user, ".cache", "huggingface")
	}
	c := Config{
		Endpoint: strings.TrimRight(cmp.Or(getenv("HF_ENDPOINT"), "https://huggingface.co"), "/"),
		Token:    strings.TrimSpace(getenv("HF_TOKEN")),
		Cache:    cmp.Or(getenv("HF_HUB_CACHE"), getenv("HUGGINGFACE_HUB_CACHE")),
		Offline: slices.Contains([]string{"1", "ON", "YES", "TRUE"},
			strings.ToUpper(getenv("HF_HUB_OFFLINE"))),
	}
	if c.Cache == "" && home != "" {
		c.Cache = filepath.Join(home, "hub")
	}
	if seconds, err := strconv.ParseUint(getenv("HF_HUB_DOWNLOAD_TIMEOUT"), 10, 16); err == nil {
		c.Patience = time.Duration(seconds) * time.Second
	}
	return c
}

var (
	namePattern   = regexp.MustCompile(`^\w[\w.-]{0,95}/\w[\w.-]{0,95}$`)
	commitPattern = regexp.MustCompile(`^[0-9a-f]{40}$`)
	hashPattern   = regexp.MustCompile(`^[0-9a-f]{40}([0-9a-f]{24})?$`)
)

// IsName reports whether a text has the form of a model's name: OWNER/MODEL.
func IsName(name string) bool {
	return namePattern.MatchString(name) && !strings.Contains(name, "--") &&
		!strings.Contains(name, "..")
}

// The files that encoder.Check does not read, in the order of their sizes.
const (
	tokenizerFile = "tokenizer.json"
	weightsFile   = "model.safetensors"
)

// limitOf returns the most bytes that are fetched of a file, as package encoder reads no more.
func limitOf(file string) int64 {
	switch file {
	case weightsFile:
		return 1 << 30
	case tokenizerFile:
		return 32 << 20
	}
	return 1 << 20
}

// Fetch returns the folder of a model in the cache. A model that is there keeps its revision, so a
// name keeps its meaning on one machine. Small files come first: a model that package encoder
// refuses costs no weights. Progress is that of the file under way, in bytes.
//
// The hub is asked once for each optional file that the cache lacks and has not marked as absent.
// If only that fails, Fetch returns the folder with the error, which the caller must show.
func Fetch(
	ctx context.Context, c Config, name string, progress func(done, total uint64),
) (folder string, _ error) {
	switch {
	case !IsName(name):
		return "", errors.New("want a name of the form OWNER/MODEL")
	case c.Cache == "":
		return "", fmt.Errorf("%w: there is no directory for it; set HF_HOME", ErrUnreachable)
	}
	m := newModel(c, name, progress)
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
		err := m.needIfAny(ctx, file)
		if !errors.Is(err, fs.ErrNotExist) {
			failure = err
		}
		return err
	}
	err := encoder.Check(lazy{m, need})
	if usable && ctx.Err() == nil {
		return m.snapshot(), failure // a refusal comes again when the folder is read
	}
	if err = cmp.Or(failure, err); err != nil {
		return "", err
	}
	for _, file := range []string{tokenizerFile, weightsFile} {
		if err := m.need(ctx, file); errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("it has no %s", file)
		} else if err != nil {
			return "", err
		}
	}
	if err := m.remember(); err != nil {
		return "", err
	}
	return m.snapshot(), nil
}

// lazy is a model's folder that fetches a file when it is opened.
type lazy struct {
	model *model
	need  func(file string) error
}

func (l lazy) Open(name string) (fs.File, error) {
	if err := l.need(name); err != nil {
		return nil, err
	}
	return os.DirFS(l.model.snapshot()).Open(name)
}
