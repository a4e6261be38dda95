package trainer

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/data/filedigest"
	"choir.example/internal/job/trainercode"
)

// maxCodeBytes limits the payload of the reply to hello.
const maxCodeBytes = 32 << 20

// Code is what a trainer reports about its source files.
type Code struct {
	Files trainercode.Files `json:"files"`
	// Dir is the directory of the files, and Script is the path of the script inside it.
	Dir    string `json:"dir"`
	Script string `json:"script"`
	// Module is true if the script is started with python -m.
	Module bool `json:"module,omitempty"`
	// Sources holds the files' contents. A trainer that cannot run a copy of them sends none.
	Sources map[string][]byte `json:"sources"`
}

// IsComplete reports whether c is an undamaged copy of the given files.
func (c *Code) IsComplete(files trainercode.Files) bool {
	return files.Check() == nil && trainercode.IsPath(c.Script) && maps.Equal(c.Files, files) &&
		maps.Equal(trainercode.Of(c.Sources), files)
}

// path returns the path of a source file inside c.Dir.
func (c *Code) path(name string) string {
	if name == trainercode.Script && c.Script != "" {
		return c.Script
	}
	return name
}

// OtherCodeError means that a trainer does not have the code that a request needs.
type OtherCodeError struct {
	Want trainercode.Files
	Have Code
}

// Error names the files that differ.
func (e *OtherCodeError) Error() string {
	const maxListed = 5
	if len(e.Have.Files) == 0 {
		return "the trainer does not report its code, as with an outdated choir.py"
	}
	var parts []string
	for _, name := range e.Want.Differing(e.Have.Files) {
		how := "differs"
		if e.Have.Files[name] == "" {
			how = "is missing or not imported"
		} else if e.Want[name] == "" {
			how = "is extra"
		}
		parts = append(parts, printable(filepath.Join(e.Have.Dir, e.Have.path(name)))+" "+how)
	}
	if more := len(parts) - maxListed; more > 0 {
		parts = append(parts[:maxListed], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, ", ")
}

// check returns an *OtherCodeError unless c is the wanted code. Any code satisfies an empty `want`.
func (c *Code) check(want trainercode.Files) error {
	if len(want) == 0 || maps.Equal(c.Files, want) {
		return nil
	}
	return &OtherCodeError{want, *c}
}

// codeOf decodes the payload of a reply to hello.
func codeOf(r *reply) (code Code, _ error) {
	if len(r.body) == 0 {
		return code, nil
	}
	if err := json.Unmarshal(r.body, &code); err != nil {
		return code, fmt.Errorf("the process sent an invalid description of its code: %w", err)
	}
	return code, nil
}

// CheckCode starts the trainer if necessary, and returns an error unless it has the given code.
func (p *Program) CheckCode(ctx context.Context, who Caller, want trainercode.Files) error {
	return p.do(ctx, who, want, func(*process) error { return nil })
}

// Reported returns the code of the latest process that has started, or nil if none has.
func (p *Program) Reported() *Code { return p.reported.Load() }

// Refresh makes the next request restart the trainer if its files may have changed.
func (p *Program) Refresh() { p.refresh.Store(true) }

// isOutdated reports whether the next request needs another process than c. A process that has just
// started is never outdated.
func (p *Program) isOutdated(c *process, want trainercode.Files) bool {
	refresh := p.refresh.Swap(false)
	switch {
	case c == nil || c.handshake != nil:
		return false
	case c.isDead():
		return true
	case len(want) > 0:
		return c.code.check(want) != nil
	case p.cfg.Socket != "": // its files are unknown, but a language model takes long to load
		return refresh && !c.generates
	}
	return refresh && !maps.Equal(c.installed, p.Installed())
}

// Installed returns the digests of the scripts and modules that the command names, without starting
// it. They show when an owner has replaced a file. A trainer on a socket has none.
func (p *Program) Installed() map[string]string {
	const maxScriptBytes = 1 << 20 // an argument may also name a base model or a data set
	words := slices.DeleteFunc(slices.Clone(p.cfg.Command), func(word string) bool {
		info, err := os.Stat(p.resolve(word[strings.IndexByte(word, '=')+1:]))
		return err == nil && info.Size() > maxScriptBytes
	})
	digests := map[string]string{}
	// A file that cannot be read is left out, which also is a change.
	_ = filedigest.Trainer(words, p.cfg.Dir, p.cfg.Env, digests)
	return digests
}

// resolve returns the file that a word of the command names.
func (p *Program) resolve(word string) string {
	if filepath.IsAbs(word) {
		return word
	}
	return filepath.Join(p.cfg.Dir, word)
}

// matchCode returns an error unless a process has the wanted code. The first time that it does, the
// code is passed to p.Keep.
func (p *Program) matchCode(c *process, want trainercode.Files) error {
	if err := c.code.check(want); err != nil {
		return err
	}
	if c.kept || c.saved != nil || p.Keep == nil || len(want) == 0 || !c.code.IsComplete(want) {
		return nil
	}
	if err := p.Keep(&c.code); err != nil {
		return fmt.Errorf("save a copy of the code: %w", err)
	}
	c.kept = true
	return nil
}
