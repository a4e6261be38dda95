package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"choir.example/internal/platform/lockdir"
	"choir.example/internal/textencoder"
)

// cachedModel is one model in the Hugging Face cache, which has this layout:
//
//	models--OWNER--MODEL/refs/REVISION          the commit of a branch or tag
//	models--OWNER--MODEL/blobs/HASH             a file, or a link into the shared blob store
//	models--OWNER--MODEL/snapshots/COMMIT/FILE  a link to the blob
//	models--OWNER--MODEL/.no_exist/COMMIT/FILE  an empty marker: the model has no such file
//	.locks/models--OWNER--MODEL/HASH.lock
type cachedModel struct {
	Config
	name     string // OWNER/MODEL, without the revision
	revision string
	dir      string
	// commit is the git commit of the model's revision. It is empty until it has been found in the
	// model name or the cache, or reported by the hub.
	commit   string
	client   *http.Client
	progress func(done, total uint64)
	waited   time.Duration // total time spent waiting between retries
}

func newCachedModel(c Config, name string, progress func(done, total uint64)) *cachedModel {
	c.IdleTimeout = cmp.Or(c.IdleTimeout, time.Minute)
	if c.BeforeRetry == nil {
		c.BeforeRetry = func(wait time.Duration, _ error) time.Duration { return wait }
	}
	name, revision, _ := strings.Cut(name, "@")
	return &cachedModel{Config: c, name: name, revision: cmp.Or(revision, "main"), progress: progress,
		dir:    filepath.Join(c.Cache, "models--"+strings.Replace(name, "/", "--", 1)),
		client: newClient(c.IdleTimeout)}
}

func (m *cachedModel) ref() string { return filepath.Join(m.dir, "refs", m.revision) }

func (m *cachedModel) snapshot() string { return filepath.Join(m.dir, "snapshots", m.commit) }

func (m *cachedModel) hasSnapshot() bool { return m.hasFile(".") }

// hasFile reports whether the snapshot contains the file.
func (m *cachedModel) hasFile(file string) bool {
	return m.commit != "" && exists(filepath.Join(m.snapshot(), file))
}

// readRef sets m.commit to the commit given in the model name, or else to the one recorded in the
// cache, if any. It uses the recorded commit even if some of the model's files are missing. Python
// programs may share the cache, and switching to another commit would hide the files that they have
// downloaded.
func (m *cachedModel) readRef() error {
	if commitPattern.MatchString(m.revision) {
		m.commit = m.revision
		return nil
	}
	ref, err := os.ReadFile(m.ref())
	m.commit = strings.TrimSpace(string(ref))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && !commitPattern.MatchString(m.commit):
		return &DamagedError{Files: []string{"refs/" + m.revision}, Paths: []string{m.ref()}}
	}
	return err
}

// isUsable reports whether the cache contains all files that every model requires.
func (m *cachedModel) isUsable() bool {
	hasTokeniser := m.hasFile(tokenizerFile) ||
		m.hasFile(vocabularyFile) && !isBrokenLink(filepath.Join(m.snapshot(), tokenizerFile))
	// Call textencoder.Check to detect a missing pooling configuration file. The
	// sentence-transformers library downloads that file last, so after an interrupted download it
	// may be the only file missing.
	return hasTokeniser && m.hasFile("config.json") && m.hasFile("modules.json") &&
		m.hasFile(weightsFile) &&
		!errors.Is(textencoder.Check(os.DirFS(m.snapshot())), fs.ErrNotExist)
}

// writeRef records the commit of the branch or tag in the cache, unless one is already recorded.
func (m *cachedModel) writeRef() error {
	if m.revision == m.commit {
		return nil
	}
	return createIfAbsent(m.ref(), m.commit)
}

// createIfAbsent writes a file unless it exists.
func createIfAbsent(path, content string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	return cmp.Or(err, f.Close())
}

// ensureOptionalFile downloads a file that the model may not have, unless the file is already
// cached. If the hub has no such file, it records this with a marker file in the cache, so that
// later calls need no request.
func (m *cachedModel) ensureOptionalFile(ctx context.Context, file string) error {
	mark := filepath.Join(m.dir, ".no_exist", m.commit, file)
	if filepath.IsLocal(file) && exists(mark) && !m.hasFile(file) {
		return &fs.PathError{Op: "fetch", Path: file, Err: fs.ErrNotExist}
	}
	err := m.ensureFile(ctx, file)
	if errors.Is(err, fs.ErrNotExist) {
		// Record that the model has no such file. If the marker cannot be written, the next call
		// simply queries the hub again.
		_ = createIfAbsent(mark, "")
	}
	return err
}

// ensureFile downloads a file into the snapshot if it is missing. The error matches fs.ErrNotExist
// if the model has no such file.
func (m *cachedModel) ensureFile(ctx context.Context, file string) error {
	if !fs.ValidPath(file) || !filepath.IsLocal(file) {
		return fmt.Errorf("the model refers to the file %.60q, which is outside its directory", file)
	}
	if m.hasFile(file) {
		return nil
	}
	if m.Offline {
		return fmt.Errorf("%w for %s: %s", ErrUnreachable, file, offlineCause)
	}
	e, err := m.stat(ctx, file)
	if err != nil {
		return err
	}
	m.commit = e.commit
	err = m.store(ctx, e)
	_, damaged := errors.AsType[*DamagedError](err)
	if err == nil || damaged || errors.Is(err, errTooLarge) {
		return err
	}
	// Format err with %v rather than %w, so that the result never matches fs.ErrNotExist. Callers
	// would take that to mean that the model has no such file.
	return fmt.Errorf("%w for %s: %v", ErrUnreachable, file, err)
}

// store links a snapshot file to its blob. It downloads the blob first if it is not cached.
func (m *cachedModel) store(ctx context.Context, e fileInfo) error {
	blob, link := filepath.Join(m.dir, "blobs", e.hash), filepath.Join(m.snapshot(), e.file)
	lock := filepath.Join(m.Cache, ".locks", filepath.Base(m.dir), e.hash+".lock")
	for _, path := range []string{blob, link, lock} {
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			return err
		}
	}
	unlock, err := awaitLock(ctx, lock)
	if err != nil {
		return err
	}
	defer unlock()
	if exists(link) {
		return nil
	}
	// The cached file (`blob`) may itself be a broken symbolic link. It cannot be replaced by a
	// download, so report the cache as damaged. A blob that is simply missing is not damage: it is
	// downloaded below, which also repairs any link to it.
	if isBrokenLink(blob) {
		return &DamagedError{Files: []string{e.file}, Paths: []string{blob}}
	}
	existed := exists(blob)
	if !existed {
		if err := m.download(ctx, e, blob); err != nil {
			return err
		}
	}
	target, err := filepath.Rel(filepath.Dir(link), blob)
	switch {
	case isBrokenLink(link):
		return &DamagedError{Files: []string{e.file}, Paths: []string{link}}
	case err == nil && os.Symlink(target, link) == nil, exists(link):
		return nil
	// The symbolic link could not be created. The blob was already cached and other snapshots may
	// need it, so leave it in place and download a second copy.
	case existed:
		return m.download(ctx, e, link)
	}
	// Symbolic links are not supported here, so move the newly downloaded blob into the snapshot,
	// as Python's huggingface_hub does.
	return os.Rename(blob, link)
}

// awaitLock acquires a file lock, waiting while another program downloads the same file.
func awaitLock(ctx context.Context, path string) (unlock func(), _ error) {
	for {
		unlock, err := lockdir.Lock(path)
		if errors.Is(err, lockdir.ErrUnsupported) {
			// File locks are not supported here, so continue without one. If concurrent downloads
			// corrupt the file, the hash check detects it.
			return func() {}, nil
		}
		if !errors.Is(err, lockdir.ErrLocked) {
			return unlock, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func isBrokenLink(path string) bool {
	_, err := os.Lstat(path)
	return err == nil && !exists(path)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
