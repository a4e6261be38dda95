//go:build !purego

package blob

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"golang.org/x/sys/cpu"
)

// supportedKernels includes kernels that SHA instructions make unnecessary on this processor.
func supportedKernels() map[string]laneKernel {
	kernels := map[string]laneKernel{}
	if cpu.X86.HasAVX2 {
		kernels["avx2"] = blocksAVX2
	}
	if cpu.X86.HasAVX512VL {
		kernels["avx512"] = blocksAVX512
	}
	return kernels
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestLanesEqualTheStandardLibrary(t *testing.T) {
	data, random := randomBytes(1<<18), rand.New(rand.NewPCG(1, 2))
	for range 500 {
		messages, limit := make([][]byte, 1+random.IntN(lanes)), 1<<random.IntN(18)
		for i := range messages {
			messages[i] = data[random.IntN(1<<17):][:random.IntN(limit)]
		}
		slices.SortFunc(messages, func(a, b []byte) int { return len(b) - len(a) })
		var want []byte
		for _, m := range messages {
			sum := sha256.Sum256(m)
			want = append(want, sum[:]...)
		}
		for name, kernel := range supportedKernels() {
			if !bytes.Equal(kernel.sums(messages), want) {
				t.Fatalf("%s: wrong hashes of %d messages below %d bytes", name, len(messages), limit)
			}
		}
	}
}

func TestIDIsTheSameWithEveryKernel(t *testing.T) {
	defer func(k laneKernel) { bestKernel = k }(bestKernel)
	data := randomBytes(19*LeafBytes + 100)
	for _, size := range []int{2*LeafBytes + 1, 4_000_000, 8 * LeafBytes, 9*LeafBytes - 1, len(data)} {
		var leaves Leaves
		for leaf := range slices.Chunk(data[:size], LeafBytes) {
			leaves.Add(leaf)
		}
		for name, kernel := range supportedKernels() {
			bestKernel = kernel
			if ID(data[:size]) != leaves.ID() {
				t.Errorf("%s: wrong id of %d bytes", name, size)
			}
		}
	}
}

func BenchmarkLeaves(b *testing.B) {
	defer func(k laneKernel) { bestKernel = k }(bestKernel)
	kernels := supportedKernels()
	kernels["serial"] = nil
	for _, leaves := range []int{minLanes, 4, lanes} {
		body := randomBytes(leaves * LeafBytes)
		for name, kernel := range kernels {
			bestKernel = kernel
			b.Run(fmt.Sprintf("%d/%s", leaves, name), func(b *testing.B) {
				b.SetBytes(int64(len(body)))
				for b.Loop() {
					appendSums(nil, body)
				}
			})
		}
	}
}
