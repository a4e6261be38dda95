// Package encodercache downloads and caches the pretrained text encoders that a node's jobs and
// releases use.
//
//	k.Want(encodercache.Job("intent"), encodercache.Digests(schema)...) // Run downloads them
//	e, release, err := k.Acquire(ctx, digest)
//	defer release()
//
// An encoder is one file, named by its digest. The node downloads it from the coordinators once, in
// the background, verifies it, and memory-maps it while it is in use. The file is not encrypted,
// because it contains only published weights and none of the node's data. It is removed after no
// job or release has needed it for an hour.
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

// Deps holds the dependencies of a Cache.
type Deps struct {
	Copy func(context.Context, *transport.Copy) error
	// Reserve charges an encoder's working memory to the node's memory budget, or returns an error
	// if it does not fit. Reserving 0 bytes frees the reservation. Reserve may be nil.
	Reserve func(digest string, bytes int64) error
	// Lanes is the maximum number of texts that are encoded concurrently for predictions. All other
	// encoding has a separate limit of the same size. Values below 1 mean 1.
	Lanes int
	Now   func() time.Time
	Log   *slog.Logger
}

// Cache manages a node's encoders. It is safe for concurrent use.
type Cache struct {
	Deps
	dir      string
	stateDir partial.Dir   // stores the list of needed encoders
	wake     chan struct{} // wakes Run; has capacity 1

	mu      sync.Mutex // guards the fields below and the fields of each entry
	wanted  map[Owner][]string
	entries map[string]*entry // keyed by encoder digest
	// The `changed` channel wakes waiting goroutines when an encoder is added, is removed or fails
	// to download. Each such event closes the channel and replaces it with a new one.
	changed chan struct{}
}

// entry is the state of an encoder that is needed or has a file on disk.
type entry struct {
	digest string
	// loading is locked while the encoder's file is being verified or memory-mapped. Lock it before
	// Cache.mu.
	loading sync.Mutex

	present  bool        // the download completed and the file has its final name
	verified os.FileInfo // file info at the last digest check; nil if never checked
	checked  time.Time   // time of the last digest check
	// scratch is the working memory, in bytes, that is needed to encode one text. It is 0 until the
	// encoder is first loaded.
	scratch       int64
	reserved      bool
	mapped        *mapping // the loaded encoder; nil if it is not memory-mapped
	used          time.Time
	unwantedSince time.Time // when the encoder stopped being needed; zero while it is needed

	stop        context.CancelFunc // cancels the download; nil if none is running
	done, total int64              // download progress in bytes
	failure     error              // error of the last download
}

// Owner identifies a job or release that needs an encoder.
type Owner string

const jobPrefix, releasePrefix, offerPrefix = "job ", "model ", "next release of "

// Job returns the Owner for a running job that matches one of the node's tables.
func Job(name string) Owner { return Owner(jobPrefix + name) }

// Release returns the Owner for the release of a model that the node currently serves.
func Release(model string) Owner { return Owner(releasePrefix + model) }

// Offer returns the Owner for a model's next release, which the coordinators have announced but the
// node does not serve yet.
func Offer(model string) Owner { return Owner(offerPrefix + model) }

// Digests returns the digests of the encoders that the schema of a job or release uses. The schema
// may be nil.
func Digests(s *schemas.Schema) (digests []string) {
	for c := range vectors.Columns(s) {
		if c.Digest != "" && !slices.Contains(digests, c.Digest) {
			digests = append(digests, c.Digest)
		}
	}
	return digests
}

// File and directory names within the node's directory.
const (
	Dir = "encoders"
	// wantedFile lists the encoders that each job and each served release needs. Releases that are
	// not served yet are omitted.
	wantedFile = "wanted"
	partSuffix = ".part"
)

// Open returns the encoder cache in a node's directory. It does not read the encoder files yet.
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
	// Ignore a missing or damaged list of needed encoders. The node rebuilds the list from its
	// tasks and saved releases.
	_ = json.Unmarshal(k.stateDir.Read(wantedFile), &k.wanted)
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

// entry returns the state of the encoder with the given digest, creating it if necessary. k.mu must
// be held.
func (k *Cache) entry(digest string) *entry {
	if k.entries[digest] == nil {
		k.entries[digest] = &entry{digest: digest}
	}
	return k.entries[digest]
}

// Want sets the encoders that a job or release needs, replacing its earlier list. Cache.Run
// downloads any that are missing.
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
		text, _ := json.Marshal(persistent) // encoding strings cannot fail
		k.stateDir.Write(wantedFile, 0, text)
	}
	k.notify()
}

func isOffer(o Owner) bool { return strings.HasPrefix(string(o), offerPrefix) }

// WantedBy returns the digests of the encoders that a job or release needs. The caller must not
// modify the slice.
func (k *Cache) WantedBy(o Owner) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.wanted[o]
}

// Jobs returns the names of the jobs that need an encoder.
func (k *Cache) Jobs() []string { return k.namesWithPrefix(jobPrefix) }

// Models returns the names of the models whose current releases need an encoder.
func (k *Cache) Models() []string { return k.namesWithPrefix(releasePrefix) }

// Offers returns the names of the models whose next release needs an encoder. The coordinators have
// announced such a release, but the node does not serve it yet.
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

// owners returns the jobs and releases that need an encoder, in sorted order. k.mu must be held.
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

// Have reports whether an encoder's file has been downloaded. The file may still turn out to be
// damaged when it is next used.
func (k *Cache) Have(digest string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.entries[digest] != nil && k.entries[digest].present
}

// Changed returns a channel that is closed when an encoder is added, is removed or fails to
// download, or when the set of needed encoders changes. If k is nil, it returns a nil channel.
func (k *Cache) Changed() <-chan struct{} {
	if k == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.changed
}

// notify wakes Run and all goroutines that wait on Changed. k.mu must be held.
func (k *Cache) notify() {
	close(k.changed)
	k.changed = make(chan struct{})
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Status describes an encoder for the node owner.
type Status struct {
	Digest  string `json:"digest"`  // digest by which jobs refer to the encoder
	Bytes   int64  `json:"bytes"`   // file size; 0 if not known yet
	Fetched int64  `json:"fetched"` // bytes downloaded so far
	Ready   bool   `json:"ready"`   // the download is complete
	Mapped  bool   `json:"mapped"`  // the weights are memory-mapped
	// The `For` field lists the jobs and releases that need the encoder. If there are none, the
	// encoder will be removed soon.
	For     []Owner `json:"for,omitempty"`
	Trouble string  `json:"trouble,omitempty"` // error of the last download
}

// String describes the encoder in one line.
func (s Status) String() string {
	has, use := memory.FormatSize(s.Bytes), "; unused, will be removed within an hour"
	switch {
	case s.Trouble != "":
		has = "not downloaded (" + s.Trouble + ")"
	case !s.Ready:
		has = fmt.Sprintf("%d of %d bytes downloaded", s.Fetched, s.Bytes)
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
