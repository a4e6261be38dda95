package simulate

import "io"

// output returns the value of trainer.Program.Output for the named process. It is never nil, so
// that an error includes a whole traceback even if the output is not kept.
func (t *trial) output(name string) io.Writer {
	if t.cfg.Output == nil {
		return io.Discard
	}
	return t.cfg.Output(name)
}
