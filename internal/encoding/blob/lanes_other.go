//go:build !amd64 || purego

package blob

func leavesAtOnce() int { return 1 }

func appendSums(sums, body []byte) []byte { return appendSumsSerially(sums, body) }
