//go:build !purego

package blob

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/cpu"
)

// One SHA-256 computation is serial, but a blob's leaves are independent. On a processor without
// SHA instructions, hashing one leaf in each lane of the vector registers is several times as fast.

// lanes is the number of 32-bit words in a vector register.
const lanes = 8

// minLanes is the number of busy lanes from which both kernels are faster than crypto/sha256.
const minLanes = 3

// laneStates holds the eight words of the SHA-256 state, each for all lanes.
type laneStates [8][lanes]uint32

// A laneKernel applies SHA-256's compression function to the next n ≥ 1 blocks of each lane.
type laneKernel func(states *laneStates, data *[lanes]*byte, n int)

//go:noescape
func blocksAVX2(states *laneStates, data *[lanes]*byte, n int)

//go:noescape
func blocksAVX512(states *laneStates, data *[lanes]*byte, n int)

// hasSHA reports whether the processor has SHA instructions. It requires CPUID's leaf 7.
func hasSHA() bool

// bestKernel is nil if crypto/sha256 is the faster choice.
var bestKernel = func() laneKernel {
	switch {
	case !cpu.X86.HasAVX2, hasSHA() && !strings.Contains(os.Getenv("GODEBUG"), "cpu.sha=off"):
		return nil
	case cpu.X86.HasAVX512VL:
		return blocksAVX512
	}
	return blocksAVX2
}()

// leavesAtOnce returns the number of leaves that appendSums hashes in the time of one.
func leavesAtOnce() int {
	if bestKernel == nil {
		return 1
	}
	return lanes
}

// appendSums appends the SHA-256 of each leaf of body.
func appendSums(sums, body []byte) []byte {
	if bestKernel == nil || len(body) <= (minLanes-1)*LeafBytes {
		return appendSumsSerially(sums, body)
	}
	for group := range slices.Chunk(body, lanes*LeafBytes) {
		sums = append(sums, bestKernel.sums(slices.Collect(slices.Chunk(group, LeafBytes)))...)
	}
	return sums
}

// sums returns the concatenated SHA-256 hashes of up to eight messages, which must be sorted from
// the longest to the shortest.
func (kernel laneKernel) sums(messages [][]byte) []byte {
	// maxStep keeps each call short, because the scheduler cannot preempt assembly.
	const maxStep = 32 << 10
	var states laneStates
	for word := range states {
		for lane := range lanes {
			states[word][lane] = initialState[word]
		}
	}
	var data [lanes]*byte
	sums, done := make([]byte, len(messages)*sha256.Size), 0
	for last, shortest := range slices.Backward(messages) {
		for last+1 >= minLanes && len(shortest)-done >= sha256.BlockSize {
			for lane := range data {
				data[lane] = &messages[min(lane, last)][done] // idle lanes repeat the last message
			}
			blocks := min(len(shortest)-done, maxStep) / sha256.BlockSize
			kernel(&states, &data, blocks)
			done += blocks * sha256.BlockSize
		}
		copy(sums[last*sha256.Size:], states.finish(last, shortest, done))
	}
	return sums
}

// finish returns the hash of a message whose first `done` bytes a lane has processed. It hands the
// lane's state to crypto/sha256, in the encoding that package hash promises to keep reading.
func (s *laneStates) finish(lane int, message []byte, done int) []byte {
	state := []byte("sha\x03")
	for word := range s {
		state = binary.BigEndian.AppendUint32(state, s[word][lane])
	}
	state = append(state, make([]byte, sha256.BlockSize)...)
	state = binary.BigEndian.AppendUint64(state, uint64(done))
	h := sha256.New()
	if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(state); err != nil {
		panic(err) // unreachable: the state has a constant prefix and length
	}
	h.Write(message[done:])
	return h.Sum(nil)
}

// initialState is from FIPS 180-4, section 5.3.3.
var initialState = [8]uint32{
	0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
}

// roundConstants is from FIPS 180-4, section 4.2.2.
//
//lint:ignore U1000 the assembly reads it
var roundConstants = [64]uint32{
	0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
	0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
	0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
	0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
	0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
	0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
	0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
	0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
}
