//go:build unix

package internal_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"choir.example/internal/testutil/program"
	"choir.example/internal/testutil/tier"
)

func TestAScriptStartsWhileOthersFork(t *testing.T) {
	tier.Long.Require(t)
	dir := t.TempDir()
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for j := range 50 {
				path := filepath.Join(dir, fmt.Sprint(i, "-", j))
				err := program.Write(path, "#!/bin/sh\n")
				if err == nil {
					err = exec.Command(path).Run()
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}
