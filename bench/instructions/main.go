// Command instructions counts the arm64 instructions executed by matrix products, training steps
// and predictions, both in plain Go and with NEON. It builds itself for arm64 and runs under
// qemu-aarch64 as a Cortex-A53. Instruction counts are not timings: they ignore caches and the cost
// of each instruction.
//
//	go run ./bench/instructions
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
)

func main() {
	log.SetFlags(0)
	pattern := flag.String("run", "", "count only the cases that match this regular expression")
	guest := flag.Bool("guest", false, "only run the cases, without counting (used internally "+
		"under qemu)")
	flag.Parse()
	cases, err := matching(*pattern)
	switch {
	case err != nil:
	case *guest:
		err = runAll(cases)
	default:
		err = compare(cases, *pattern)
	}
	if err != nil {
		log.Fatal("instructions: error: ", err)
	}
}

// matching returns the cases whose names match pattern. It returns an error if none match.
func matching(pattern string) (cases []benchCase, err error) {
	names, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	for _, c := range allCases() {
		if names.MatchString(c.name) {
			cases = append(cases, c)
		}
	}
	if len(cases) == 0 {
		return nil, fmt.Errorf("no case matches %q; try NN, train or predict", pattern)
	}
	return cases, nil
}

// compare counts the instructions of each case with the Go kernels and with the NEON kernels, and
// prints a table.
func compare(cases []benchCase, pattern string) error {
	dir, err := os.MkdirTemp("", "instructions")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "guest")
	build := exec.Command("go", "build", "-o", program, "choir.example/bench/instructions")
	build.Env = append(os.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build for arm64: %w\n%s", err, out)
	}
	counts := map[string][]int{}
	for _, path := range []string{"go", "neon"} {
		if counts[path], err = trace(path, program, "-guest", "-run", pattern); err != nil {
			return fmt.Errorf("count instructions with the %s kernels: %w", path, err)
		}
		if len(counts[path]) != len(cases) {
			return fmt.Errorf("qemu's log is incomplete: it contains only %d of %d cases",
				len(counts[path]), len(cases))
		}
	}
	fmt.Printf("%-18s %10s %10s %8s  %s\n", "", "go", "neon", "go/neon", "neon per multiply-add")
	for i, c := range cases {
		plain, neon := counts["go"][i], counts["neon"][i]
		fmt.Printf("%-18s %10d %10d %8.1f", c.name, plain, neon, float64(plain)/float64(neon))
		if c.multiplyAdds > 0 {
			fmt.Printf("  %.3f", float64(neon)/float64(c.multiplyAdds))
		}
		fmt.Println()
	}
	return nil
}
