//go:build unix

package groupaccess

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"choir.example/internal/platform/lockdir"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
)

const (
	// journal exists while Revoke works, so that the next call finishes after a crash.
	journal = ".revoking-group-access"
	// suffix names the replacement of a file or directory that belongs to another user.
	suffix = ".own-copy"
	// maxKeyFile is the size up to which a replaced file is overwritten, as it may hold a key.
	maxKeyFile = 1 << 20
)

// Revoke removes the group's access to the named files and directory trees in dir, where "." is all
// of dir. It replaces those of another user with its own. It acts only if the group can write the
// private file `marker`, and reports whether it did. It returns lockdir.ErrLocked if another
// process has locked dir.
func Revoke(dir, marker string, names ...string) (revoked bool, err error) {
	_, err = os.Lstat(filepath.Join(dir, journal))
	interrupted := err == nil
	info, err := os.Lstat(filepath.Join(dir, marker))
	if !interrupted && (err != nil || !isShared(info)) {
		return false, nil // whoever opens the marker reports any error
	}
	if err := revoke(dir, marker, names); err != nil {
		return false, fmt.Errorf("remove the group's access to %s: %w", dir, err)
	}
	return true, nil
}

func revoke(dir, marker string, names []string) error {
	unlock, err := lockdir.LockDir(dir)
	if err != nil {
		return err
	}
	defer unlock()
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	t := tree{Root: root, markerDir: filepath.Dir(marker)}
	if err := cmp.Or(t.WriteFile(journal, nil, 0o600), t.sync(".")); err != nil {
		return err
	}
	for _, name := range names {
		if err := t.restrict(name); err != nil {
			return err
		}
	}
	return t.Remove(journal)
}

// isShared reports whether the group can write a file that other users can neither read nor write.
func isShared(info fs.FileInfo) bool { return info.Mode().Perm()&0o026 == 0o020 }

// tree confines all changes to one directory, even if it contains symbolic links.
type tree struct {
	*os.Root
	// markerDir is never replaced, so that the marker is in its place even after a crash.
	markerDir string
}

// restrict removes the group's access to a file, or to a directory and its contents.
func (t tree) restrict(name string) error {
	info, err := t.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !isShared(info) && !info.IsDir() || name == "lost+found" {
		return nil
	}
	if isShared(info) {
		if err := t.restrictEntry(name, info); err != nil {
			return err
		}
	}
	if !info.IsDir() {
		return nil
	}
	entries, err := fs.ReadDir(t.FS(), name)
	if errors.Is(err, fs.ErrPermission) {
		return nil // another program keeps its own files here
	}
	for _, e := range entries {
		if err == nil && !strings.HasSuffix(e.Name(), suffix) {
			err = t.restrict(filepath.Join(name, e.Name()))
		}
	}
	return err
}

// restrictEntry changes an entry's mode. Only its owner may do that, so anyone else replaces it.
func (t tree) restrictEntry(name string, info fs.FileInfo) error {
	mode := info.Mode().Perm() &^ 0o070
	err := t.Chmod(name, mode)
	switch {
	case !errors.Is(err, fs.ErrPermission):
		return err
	case info.IsDir() && name != "." && name != t.markerDir:
		return t.replaceDir(name, mode)
	case info.Mode().IsRegular() && info.Size() > 0:
		return t.replaceFile(name, info)
	}
	// The top directory may be the volume itself, and an empty file may be a lock that is held.
	return nil
}

// replaceDir moves a directory's entries to a new directory, which then takes its name. A repeated
// call continues an interrupted one.
func (t tree) replaceDir(name string, mode fs.FileMode) error {
	own := name + suffix
	if err := t.Mkdir(own, mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	entries, err := fs.ReadDir(t.FS(), name)
	for _, e := range entries {
		if err == nil {
			err = t.Rename(filepath.Join(name, e.Name()), filepath.Join(own, e.Name()))
		}
	}
	if err == nil {
		// Unlike os.Rename, the system call replaces an empty directory.
		err = syscall.Rename(filepath.Join(t.Name(), own), filepath.Join(t.Name(), name))
	}
	if errors.Is(err, syscall.EXDEV) || errors.Is(err, syscall.EBUSY) {
		return t.Remove(own) // a mount point stays; this fails if entries were moved
	}
	return cmp.Or(err, t.sync(name), t.sync(filepath.Dir(name)))
}

// replaceFile atomically replaces a file with a private copy.
func (t tree) replaceFile(name string, info fs.FileInfo) error {
	old, err := t.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer old.Close()
	own := name + suffix
	if err := t.copy(own, old, info); err != nil {
		return errors.Join(err, t.RemoveAll(own))
	}
	if err := cmp.Or(t.Rename(own, name), t.sync(filepath.Dir(name))); err != nil {
		return err
	}
	// A file with further hard links belongs to a backup too, and must stay intact.
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Nlink == 1 && info.Size() <= maxKeyFile {
		return shred.Overwrite(old)
	}
	return nil
}

// copy writes a durable, private copy of a file.
func (t tree) copy(name string, from io.Reader, info fs.FileInfo) error {
	if err := t.RemoveAll(name); err != nil {
		return err
	}
	f, err := t.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm()&0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	return cmp.Or(err, t.Chtimes(name, info.ModTime(), info.ModTime()), f.Sync(), f.Close())
}

func (t tree) sync(dir string) error { return osfile.SyncDir(filepath.Join(t.Name(), dir)) }
