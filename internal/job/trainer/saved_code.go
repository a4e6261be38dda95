package trainer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A saved copy of a trainer's code runs in a temporary mirror of the installed trainer's directory
// and of the two directories above it. The mirror has a link to every other file, so that the code
// finds choir.py and its data. The command starts the copy directly if it names the same script.
// Otherwise the installed trainer starts, and is told to replace itself with the copy.

// savedCode returns the copy that a new process should run, or nil.
func (p *Program) savedCode() *Code {
	if p.Saved == nil {
		return nil
	}
	return p.Saved()
}

// commandFor returns the command for a new process. If possible, it names the saved copy instead
// of the installed script, which may be broken or missing.
func (p *Program) commandFor(c *process) ([]string, error) {
	command := slices.Clone(p.cfg.Command)
	if c.saved == nil || filepath.Dir(c.saved.Script) != "." {
		return command, nil
	}
	at := slices.IndexFunc(command[1:], func(word string) bool {
		dir, _ := os.Stat(filepath.Dir(p.resolve(word)))
		original, _ := os.Stat(c.saved.Dir)
		return filepath.Base(word) == c.saved.Script && os.SameFile(dir, original)
	})
	if at < 0 {
		return command, nil
	}
	dir, err := p.unpack(c, c.saved.Dir)
	command[1+at] = filepath.Join(dir, c.saved.Script)
	return command, err
}

// switchToSaved makes a process that has other code replace itself with its saved copy. It reports
// whether the process did so, and therefore needs another handshake.
func (p *Program) switchToSaved(ctx context.Context, c *process) (bool, error) {
	if c.saved == nil || c.copyDir != "" || c.code.Sources == nil ||
		c.code.check(c.saved.Files) == nil {
		return false, nil
	}
	dir, err := p.unpack(c, c.code.Dir)
	if err != nil {
		return false, err
	}
	_, err = c.roundTrip(ctx, &request{Do: "switch", Dir: dir, Script: c.saved.Script}, nil)
	return err == nil, err
}

// unpack builds the mirror in c.copyDir, and returns the directory that stands for `installed`.
// That directory keeps its name, by which a trainer recognises a directory of libraries.
func (p *Program) unpack(c *process, installed string) (_ string, err error) {
	if installed, err = filepath.Abs(p.resolve(installed)); err != nil {
		return "", err
	}
	if c.copyDir, err = p.newPath(".code"); err != nil {
		return "", err
	}
	top := filepath.Dir(filepath.Dir(installed))
	inside := filepath.Join(".", strings.TrimPrefix(installed, top))
	dirs := map[string]bool{".": true}
	for name, text := range c.saved.Sources {
		name = filepath.Join(inside, c.saved.path(name))
		for dir := filepath.Dir(name); dir != "."; dir = filepath.Dir(dir) {
			dirs[dir] = true
		}
		path := filepath.Join(c.copyDir, name)
		err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o644),
			os.Chmod(path, 0o644))
		if err != nil {
			return "", fmt.Errorf("unpack the saved code: %w", err)
		}
	}
	for dir := range dirs {
		from := filepath.Join(top, dir)
		to := filepath.Join(c.copyDir, dir)
		err = errors.Join(err, os.Chmod(to, 0o755))
		// A trainer on a socket must not learn what a directory of the node's user contains.
		if p.cfg.Socket == "" || isPublic(from) {
			linkOthers(from, to)
		}
	}
	return filepath.Join(c.copyDir, inside), err
}

// linkOthers links the entries of one directory into another, except for those that it already has.
func linkOthers(from, to string) {
	entries, _ := os.ReadDir(from) // the owner may have removed the directory
	for _, e := range entries {
		if e.Name() != "__pycache__" && !replacesModule(from, to, e.Name()) {
			_ = os.Symlink(filepath.Join(from, e.Name()), filepath.Join(to, e.Name()))
		}
	}
}

// replacesModule reports whether an entry of `from` is a Python package that `to` has as a module,
// or the reverse.
func replacesModule(from, to, name string) bool {
	isFile := func(parts ...string) bool {
		info, err := os.Lstat(filepath.Join(parts...))
		return err == nil && info.Mode().IsRegular()
	}
	if module, ok := strings.CutSuffix(name, ".py"); ok {
		return isFile(to, module, "__init__.py")
	}
	return isFile(to, name+".py") && isFile(from, name, "__init__.py")
}

// isPublic reports whether every user can list a directory.
func isPublic(dir string) bool {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil || !filepath.IsAbs(dir) {
		return false
	}
	for needed := os.FileMode(0o005); ; needed = 0o001 {
		if info, err := os.Stat(dir); err != nil || info.Mode()&needed != needed {
			return false
		}
		if dir == filepath.Dir(dir) {
			return true
		}
		dir = filepath.Dir(dir)
	}
}
