//go:build unix

package main

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

//go:embed rival.py
var onnxRuntimeScript string

// onnxRuntime is the process of rival.py. It keeps the first error.
type onnxRuntime struct {
	Folder  string // of the encoder for sentence-transformers
	Version string // of onnxruntime

	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
	err error
}

func startONNXRuntime(python string) (*onnxRuntime, error) {
	cmd := exec.Command(python, "-c", onnxRuntimeScript)
	cmd.Env = append(os.Environ(), "OMP_NUM_THREADS=1", "OPENBLAS_NUM_THREADS=1",
		"TOKENIZERS_PARALLELISM=false", "HF_HUB_DISABLE_PROGRESS_BARS=1")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	r := &onnxRuntime{cmd: cmd, in: in, out: json.NewDecoder(out)}
	if err := r.out.Decode(r); err != nil {
		r.stop()
		return nil, fmt.Errorf("start onnxruntime: %w", err)
	}
	return r, nil
}

// encode returns the time that onnxruntime takes for the texts, one by one.
func (r *onnxRuntime) encode(texts []string) (took time.Duration) {
	err := json.NewEncoder(r.in).Encode(texts)
	if err == nil {
		err = r.out.Decode(&took)
	}
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("ask onnxruntime: %w", err)
	}
	return took
}

func (r *onnxRuntime) stop() {
	_ = r.in.Close() // which ends the script
	_ = r.cmd.Wait() // it has printed its own errors
}
