package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
)

// trace runs a program under qemu and returns the instruction count of each case. The path argument
// selects the kernel implementation: "go" or "neon".
func trace(path string, program ...string) ([]int, error) {
	options := []string{"-cpu", "cortex-a53", "-d", "in_asm,exec,nochain", "-D", "/dev/stdout"}
	qemu := exec.Command("qemu-aarch64", append(options, program...)...)
	qemu.Env = append(os.Environ(), "CHOIR_KERNEL="+path, "GOGC=off", "GODEBUG=asyncpreemptoff=1")
	qemu.Stderr = os.Stderr
	log, err := qemu.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := qemu.Start(); err != nil {
		return nil, fmt.Errorf("%w; install qemu-user", err)
	}
	counts, err := count(log)
	if err != nil {
		_ = qemu.Process.Kill() // stop qemu, because nothing reads its log any more
	}
	return counts, errors.Join(err, qemu.Wait())
}

// counter adds up the instructions in qemu's log. qemu lists the instructions of a block when it
// translates the block, and writes a Trace line each time a thread executes it:
//
//	IN: main.values
//	0x000b1234:  d1000421  sub x1, x1, #1
//	Trace 0: 0x7f0c4c000100 [00000000/00000000000b1234/00000001/00000000] main.values
type counter struct {
	sizes     map[string]int // instruction count by block address (without leading zeros)
	block     string         // address of the block that qemu is currently listing
	thread    string         // id of the thread being measured; empty between measurements
	preempted bool           // true while the thread runs Go's scheduler, which is not counted
	counts    []int
}

// count reads qemu's log and returns one instruction count per measurement. A measurement runs from
// a call of beginCount to the next call of endCount.
func count(log io.Reader) ([]int, error) {
	c := counter{sizes: map[string]int{}}
	lines := bufio.NewScanner(log)
	lines.Buffer(make([]byte, 1<<20), 1<<20)
	for lines.Scan() {
		switch line := lines.Bytes(); {
		case bytes.HasPrefix(line, []byte("Trace ")):
			if err := c.addExecution(line); err != nil {
				return nil, err
			}
		case bytes.HasPrefix(line, []byte("IN:")):
			c.block = ""
		case bytes.HasPrefix(line, []byte("0x")):
			c.addInstruction(line)
		}
	}
	return c.counts, lines.Err()
}

// addInstruction adds one instruction to the size of the block that qemu is listing.
func (c *counter) addInstruction(line []byte) {
	if c.block == "" {
		address, _, _ := bytes.Cut(line[2:], []byte(":"))
		c.block = string(bytes.TrimLeft(address, "0"))
		c.sizes[c.block] = 0
	}
	c.sizes[c.block]++
}

// addExecution handles a Trace line by adding the size of the executed block to the current count.
func (c *counter) addExecution(line []byte) error {
	thread, rest, _ := bytes.Cut(line, []byte(":"))
	_, function, _ := bytes.Cut(rest, []byte("] "))
	switch {
	case string(function) == "main.beginCount":
		c.thread, c.counts = string(thread), append(c.counts, 0)
	case string(thread) != c.thread:
	case string(function) == "main.endCount":
		c.thread, c.preempted = "", false
	case bytes.HasPrefix(function, []byte("runtime.morestack")):
		c.preempted = true
	case c.preempted:
		c.preempted = string(function) != "gogo"
	default:
		_, rest, _ = bytes.Cut(rest, []byte("/"))
		address, _, _ := bytes.Cut(rest, []byte("/"))
		size := c.sizes[string(bytes.TrimLeft(address, "0"))]
		if size == 0 {
			return fmt.Errorf("qemu did not list the instructions of %q", line)
		}
		c.counts[len(c.counts)-1] += size
	}
	return nil
}
