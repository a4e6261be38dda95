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

// onnxRuntime is a running Python process that encodes texts with onnxruntime (the script
// rival.py). The err field holds the first error that occurred.
type onnxRuntime struct {
	Folder  string // directory of the encoder, in sentence-transformers format
	Version string // onnxruntime version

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

// encode returns the total time that onnxruntime takes to encode the texts one at a time.
func (r *onnxRuntime) encode(texts []string) (took time.Duration) {
	err := json.NewEncoder(r.in).Encode(texts)
	if err == nil {
		err = r.out.Decode(&took)
	}
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("encode with onnxruntime: %w", err)
	}
	return took
}

func (r *onnxRuntime) stop() {
	_ = r.in.Close() // closing stdin ends the script
	_ = r.cmd.Wait() // the script prints its own errors
}
