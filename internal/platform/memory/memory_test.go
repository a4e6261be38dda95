package memory

import (
	"testing"
	"testing/fstest"
)

func TestRoomIsTheLeastLimit(t *testing.T) {
	root := fstest.MapFS{}
	for _, step := range []struct {
		path, text string
		want       int64
	}{
		{"other", "", unlimited},
		{"proc/meminfo", "MemTotal:   800 kB\nMemFree: 1 kB\nSwapTotal: 100 kB\n", 900 << 10},
		{"sys/fs/cgroup/memory.max", "max\n", 900 << 10},
		{"sys/fs/cgroup/memory.max", "409600\n", 500 << 10},
		{"proc/self/cgroup", "0::/system.slice/choir.service\n", 500 << 10},
		{"sys/fs/cgroup/system.slice/memory.max", "358400\n", 450 << 10},
		{"sys/fs/cgroup/memory/memory.limit_in_bytes", "307200\n", 400 << 10},
		{"proc/self/limits", "Max address space   unlimited   unlimited   bytes\n", 400 << 10},
		{"proc/self/limits", "Max address space   307200   unlimited   bytes\n", 300 << 10},
		{"proc/self/status", "VmPeak:\t 250 kB\nVmSize:\t 200 kB\n", 100 << 10},
	} {
		root[step.path] = &fstest.MapFile{Data: []byte(step.text)}
		if got := headroom(root); got != step.want {
			t.Errorf("with %s %q: %d bytes, want %d", step.path, step.text, got, step.want)
		}
	}
}
