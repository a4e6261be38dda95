// Package encodercache keeps the pretrained text encoders that a node's jobs and releases name.
//
//	k.Want(encodercache.Job("intent"), encodercache.Digests(schema)...) // Run fetches them
//	e, release, err := k.Acquire(ctx, digest)
//	defer release()
//
// An encoder is one file, named by its digest. The node fetches it from coordinators, once and in
// the background, verifies it, and maps it while it is in use. The file has published weights and
// nothing of the node's, so it is not sealed. It is removed when nothing has wanted it for an hour.
package encodercache

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/memory"
	"choir.example/internal/textencoder/vectors"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
)

// Deps are the collaborators of a Cache.
type Deps struct {
	Copy func(context.Context, *transport.Copy) error
	// Reserve counts an encoder's working memory against the node's, or refuses it. 0 bytes free it.
	// It may be nil.
	Reserve func(digest string, bytes int64) error
	// Lanes is the number of texts that predictions may encode at once, at least 1. Other work has as
	// many again.
	Lanes int
	Now   func() time.Time
	Log   *slog.Logger
}

// Cache has a node's encoders. It is safe for concurrent use.
type Cache struct {
	Deps
	dir      string
	stateDir partial.Dir   // has wantedFile
	wake     chan struct{} // tells Run to look again; buffers one

	mu      sync.Mutex // guards the fields below, and those of the entries
	wanted  map[Owner][]string
	entries map[string]*entry // by digest
	changed chan struct{}     // closed and replaced when a file comes, goes or fails
}

// entry is an encoder that is wanted, or has a file.
type entry struct {
	digest  string
	loading sync.Mutex // held while the file is verified or mapped; taken before Cache.mu

	present       bool        // the file was whole when it got its name
	verified      os.FileInfo // of the file when its digest was last checked; nil if it was not
	checked       time.Time   // when that was
	scratch       int64       // bytes to encode one text; 0 before the first mapping
	reserved      bool
	mapped        *mapping // nil while it is idle
	used          time.Time
	unwantedSince time.Time // since when nothing wants it; zero while something does

	stop        context.CancelFunc // ends the download; nil without one
	done, total int64              // bytes of the download
	failure     error              // of the last download
}

// Owner names what needs an encoder.
type Owner string

const jobPrefix, releasePrefix, offerPrefix = "job ", "model ", "next release of "

// Job is a job that the node's tables suit, until it ends.
func Job(name string) Owner { return Owner(jobPrefix + name) }

// Release is the release of a model that is in use.
func Release(model string) Owner { return Owner(releasePrefix + model) }

// Offer is a release of a model that is not in use yet.
func Offer(model string) Owner { return Owner(offerPrefix + model) }

// Digests returns the encoders that a job's or release's schema names. The schema may be nil.
func Digests(s *schemas.Schema) (digests []string) {
	for c := range vectors.Columns(s) {
		if c.Digest != "" && !slices.Contains(digests, c.Digest) {
			digests = append(digests, c.Digest)
		}
	}
	return digests
}

// Names in the node's directory.
const (
	Dir        = "encoders"
	wantedFile = "wanted" // the encoders of each owner, except for offers
	partSuffix = ".part"
)

// Open returns the keeper of the encoders in a node's directory. It reads none of them yet.
func Open(dir string, box *seal.Box, deps Deps) *Cache {
	dir = filepath.Join(dir, Dir)
	k := &Cache{Deps: deps, dir: dir, stateDir: partial.In(dir, box), wake: make(chan struct{}, 1),
		wanted: map[Owner][]string{}, entries: map[string]*entry{}, changed: make(chan struct{})}
	for _, file := range k.stateDir.Files() {
		if digest, part := strings.CutSuffix(file.Name(), partSuffix); isDigest(digest) {
			e := k.entry(digest)
			e.present = e.present || !part
		}
	}
	_ = json.Unmarshal(k.stateDir.Read(wantedFile), &k.wanted) // tasks and saved releases tell again
	for _, digests := range k.wanted {
		for _, digest := range digests {
			k.entry(digest)
		}
	}
	return k
}

func isDigest(name string) bool {
	return len(name) == 64 && strings.Trim(name, "0123456789abcdef") == ""
}

func (k *Cache) path(e *entry) string { return filepath.Join(k.dir, e.digest) }

// entry finds or adds an entry. k.mu must be held.
func (k *Cache) entry(digest string) *entry {
	if k.entries[digest] == nil {
		k.entries[digest] = &entry{digest: digest}
	}
	return k.entries[digest]
}

// Want says which encoders an owner needs from now on. Run fetches those that are missing.
func (k *Cache) Want(by Owner, digests ...string) {
	digests = slices.DeleteFunc(slices.Clone(digests), func(d string) bool { return !isDigest(d) })
	k.mu.Lock()
	defer k.mu.Unlock()
	if slices.Equal(k.wanted[by], digests) {
		return
	}
	k.wanted[by] = digests
	if len(digests) == 0 {
		delete(k.wanted, by)
	}
	for _, digest := range digests {
		k.entry(digest).unwantedSince = time.Time{}
	}
	if !isOffer(by) {
		persistent := maps.Clone(k.wanted)
		maps.DeleteFunc(persistent, func(o Owner, _ []string) bool { return isOffer(o) })
		text, _ := json.Marshal(persistent) // strings always encode
		k.stateDir.Write(wantedFile, 0, text)
	}
	k.notify()
}

func isOffer(o Owner) bool { return strings.HasPrefix(string(o), offerPrefix) }

// WantedBy returns the encoders that an owner needs. The caller must not change them.
func (k *Cache) WantedBy(o Owner) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.wanted[o]
}

// Jobs returns the jobs that want an encoder.
func (k *Cache) Jobs() []string { return k.namesWithPrefix(jobPrefix) }

// Models returns the models whose releases want an encoder.
func (k *Cache) Models() []string { return k.namesWithPrefix(releasePrefix) }

// Offers returns the models whose offers want an encoder.
func (k *Cache) Offers() []string { return k.namesWithPrefix(offerPrefix) }

func (k *Cache) namesWithPrefix(prefix string) (names []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for owner := range k.wanted {
		if name, ok := strings.CutPrefix(string(owner), prefix); ok {
			names = append(names, name)
		}
	}
	return names
}

// owners returns who wants an encoder, sorted. k.mu must be held.
func (k *Cache) owners(digest string) (all []Owner) {
	for owner, digests := range k.wanted {
		if slices.Contains(digests, digest) {
			all = append(all, owner)
		}
	}
	slices.Sort(all)
	return all
}

// IsWanted reports whether a job or a release needs an encoder.
func (k *Cache) IsWanted(digest string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.owners(digest)) > 0
}

// Have reports whether an encoder's file is here. Its next use may still find it damaged.
func (k *Cache) Have(digest string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.entries[digest] != nil && k.entries[digest].present
}

// Changed returns a channel that is closed when an encoder comes, goes or fails to come, or when
// another is wanted. A nil keeper never changes.
func (k *Cache) Changed() <-chan struct{} {
	if k == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.changed
}

// notify wakes all who wait for a change. k.mu must be held.
func (k *Cache) notify() {
	close(k.changed)
	k.changed = make(chan struct{})
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Status describes an encoder for the node's owner.
type Status struct {
	Digest  string  `json:"digest"`            // as jobs name it
	Bytes   int64   `json:"bytes"`             // of its file; 0 if that is not known yet
	Fetched int64   `json:"fetched"`           // bytes that are here
	Ready   bool    `json:"ready"`             // the whole file is here
	Mapped  bool    `json:"mapped"`            // its weights are in use
	For     []Owner `json:"for,omitempty"`     // what needs it; without any it is removed soon
	Trouble string  `json:"trouble,omitempty"` // why its last download failed
}

// String describes the encoder in one line.
func (s Status) String() string {
	has, use := memory.FormatSize(s.Bytes), "; nothing needs it, so it is removed within an hour"
	switch {
	case s.Trouble != "":
		has = "not fetched (" + s.Trouble + ")"
	case !s.Ready:
		has = fmt.Sprintf("%d of %d bytes fetched", s.Fetched, s.Bytes)
	case !s.Mapped:
		has += ", idle"
	}
	for i, owner := range s.For {
		if i == 0 {
			use = ", for " + string(owner)
		} else {
			use += ", " + string(owner)
		}
	}
	return fmt.Sprintf("encoder %.12s: %s%s", s.Digest, has, use)
}

// Status describes all encoders, sorted by digest.
func (k *Cache) Status() (all []Status) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, digest := range slices.Sorted(maps.Keys(k.entries)) {
		e := k.entries[digest]
		s := Status{Digest: digest, Bytes: e.total, Fetched: e.done, Ready: e.present,
			Mapped: e.mapped != nil, For: k.owners(digest)}
		if info, err := os.Stat(k.path(e)); err == nil {
			s.Bytes, s.Fetched = info.Size(), info.Size()
		}
		if e.failure != nil {
			s.Trouble = e.failure.Error()
		}
		all = append(all, s)
	}
	return all
}
