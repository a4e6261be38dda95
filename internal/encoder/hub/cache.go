package hub

import (
	"cmp"
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"choir.example/internal/encoder"
	"choir.example/internal/platform/lockdir"
)

// model is one model in the cache:
//
//	models--OWNER--MODEL/refs/main              the commit
//	models--OWNER--MODEL/blobs/HASH             a file; HASH.incomplete while it comes
//	models--OWNER--MODEL/snapshots/COMMIT/FILE  a link to the blob
//	models--OWNER--MODEL/.no_exist/COMMIT/FILE  empty: the model has no such file
//	.locks/models--OWNER--MODEL/HASH.lock
type model struct {
	Config
	name     string
	dir      string
	commit   string // empty until the cache or the hub has told it
	client   *http.Client
	progress func(done, total uint64)
}

func newModel(c Config, name string, progress func(done, total uint64)) *model {
	c.Patience = cmp.Or(c.Patience, time.Minute)
	return &model{Config: c, name: name, progress: progress, client: newClient(),
		dir: filepath.Join(c.Cache, "models--"+strings.Replace(name, "/", "--", 1))}
}

func (m *model) snapshot() string { return filepath.Join(m.dir, "snapshots", m.commit) }

// isUsable reports whether the cache has the files that no model lacks, and then takes its commit.
func (m *model) isUsable() bool {
	ref, _ := os.ReadFile(filepath.Join(m.dir, "refs", "main")) // none is no commit
	m.commit = strings.TrimSpace(string(ref))
	complete := commitPattern.MatchString(m.commit)
	for _, file := range []string{"config.json", "modules.json", tokenizerFile, weightsFile} {
		complete = complete && exists(filepath.Join(m.snapshot(), file))
	}
	// sentence-transformers fetches the pooling last, so an interrupted download lacks only that.
	complete = complete && !errors.Is(encoder.Check(os.DirFS(m.snapshot())), fs.ErrNotExist)
	if !complete {
		m.commit = ""
	}
	return complete
}

// remember makes the commit the meaning of the model's name.
func (m *model) remember() error {
	refs := filepath.Join(m.dir, "refs")
	return cmp.Or(os.MkdirAll(refs, 0o777),
		os.WriteFile(filepath.Join(refs, "main"), []byte(m.commit), 0o666))
}

// needIfAny is need for a file that a model may lack. The cache remembers if it does.
func (m *model) needIfAny(ctx context.Context, file string) error {
	mark := filepath.Join(m.dir, ".no_exist", m.commit, file)
	if filepath.IsLocal(file) && exists(mark) && !exists(filepath.Join(m.snapshot(), file)) {
		return &fs.PathError{Op: "fetch", Path: file, Err: fs.ErrNotExist}
	}
	err := m.need(ctx, file)
	if errors.Is(err, fs.ErrNotExist) && os.MkdirAll(filepath.Dir(mark), 0o777) == nil {
		_ = os.WriteFile(mark, nil, 0o666) // without it, the hub is asked again
	}
	return err
}

// need brings a file into the snapshot. The error is fs.ErrNotExist if the model has no such file.
func (m *model) need(ctx context.Context, file string) error {
	if !fs.ValidPath(file) || !filepath.IsLocal(file) {
		return fmt.Errorf("it names the file %.60q, which is outside its folder", file)
	}
	if m.commit != "" && exists(filepath.Join(m.snapshot(), file)) {
		return nil
	}
	if m.Offline {
		return fmt.Errorf("%w of %s: HF_HUB_OFFLINE is set", ErrUnreachable, file)
	}
	e, err := m.ask(ctx, file)
	if err != nil {
		return err
	}
	m.commit = cmp.Or(m.commit, e.commit)
	if err := m.store(ctx, e); err != nil {
		return fmt.Errorf("%w of %s: %v", ErrUnreachable, file, err)
	}
	return nil
}

// store links a file to its blob, which it fetches unless the cache has it.
func (m *model) store(ctx context.Context, e entry) error {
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
	if !exists(blob) {
		if err := m.download(ctx, e, blob); err != nil {
			return err
		}
	}
	_ = os.Remove(link) // a link whose blob had been deleted
	target, err := filepath.Rel(filepath.Dir(link), blob)
	if err != nil || os.Symlink(target, link) != nil {
		return os.Rename(blob, link) // as Python does where there are no links
	}
	return nil
}

// awaitLock waits while another program fetches the same file.
func awaitLock(ctx context.Context, path string) (unlock func(), _ error) {
	for {
		unlock, err := lockdir.Lock(path)
		if errors.Is(err, lockdir.ErrNone) {
			return func() {}, nil // the hash finds what two writers have spoilt
		}
		if !errors.Is(err, lockdir.ErrTaken) {
			return unlock, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// Verify checks the files in a folder of Fetch against the hashes that name their blobs. It removes
// damaged blobs, so the next Fetch gets them again.
func Verify(folder string) error {
	var damaged []string
	err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		blob, _ := filepath.EvalSymlinks(path) // a broken link names no hash
		hash := filepath.Base(blob)
		isRead := filepath.Ext(path) == ".json" || filepath.Base(path) == weightsFile
		if err != nil || !isRead || !hashPattern.MatchString(hash) {
			return err
		}
		if has, err := hashOf(blob, len(hash)); err != nil || has == hash {
			return err
		}
		damaged = append(damaged, filepath.Base(path))
		// A snapshot without this link is not complete, whichever file it lacks besides.
		return cmp.Or(os.Remove(blob), os.RemoveAll(filepath.Join(folder, tokenizerFile)))
	})
	if len(damaged) > 0 {
		return fmt.Errorf("%w: the cache's %s was damaged", ErrUnreachable, strings.Join(damaged, ", "))
	}
	return err
}

// hashOf returns a file's hash of that many digits: git's id of a small file, or the SHA-256 of a
// large one.
func hashOf(path string, digits int) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if digits == 2*sha1.Size {
		info, err := f.Stat()
		if err != nil {
			return "", err
		}
		h = sha1.New()
		fmt.Fprintf(h, "blob %d\x00", info.Size())
	}
	_, err = io.Copy(h, f)
	return hex.EncodeToString(h.Sum(nil)), err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
