package trainer

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// A process gets a saved copy of a trainer's code in its first message, and runs it from memory as
// if it were installed. The code therefore finds its data files, and no copy is unpacked.

//go:embed sitecustomize.py
var startupHook []byte

// savedCode returns the copy that a new process should run, or nil.
func (p *Program) savedCode() *Code {
	if p.Saved == nil {
		return nil
	}
	return p.Saved()
}

// addStartupHook makes the Python of a command read the saved copy before the installed script,
// which may be broken or missing. The environment also reaches it through a shell script.
func (p *Program) addStartupHook(c *process) (err error) {
	if c.saved == nil {
		return nil
	}
	if c.hookDir, err = p.newPath(".python"); err != nil {
		return err
	}
	file := filepath.Join(c.hookDir, "sitecustomize.py")
	err = cmp.Or(os.Mkdir(c.hookDir, 0o700), os.WriteFile(file, startupHook, 0o600))
	if err != nil {
		return fmt.Errorf("write the start-up hook: %w", err)
	}
	const variable = "PYTHONPATH="
	path := c.hookDir
	for _, entry := range c.cmd.Environ() {
		if own, ok := strings.CutPrefix(entry, variable); ok && own != "" {
			path += string(os.PathListSeparator) + own
		}
	}
	c.cmd.Env = append(c.cmd.Env, variable+path, "CHOIR_SCRIPT="+c.saved.Script)
	return nil
}

// switchToSaved sends a new process its saved copy, if it has one.
func (c *process) switchToSaved(ctx context.Context) error {
	if c.saved == nil {
		return nil
	}
	body, err := json.Marshal(c.saved)
	if err != nil {
		return err
	}
	_, err = c.roundTrip(ctx, &request{Do: "switch", body: body}, nil)
	return err
}
