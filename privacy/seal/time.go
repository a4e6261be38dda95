package seal

import (
	"crypto/ed25519"

	"choir.example/internal/encoding/canon"
)

const domainTime = "choir/time/v1"

// SignTime signs a coordinator's response to a node's request for the current time. The signature
// covers the time, in Unix milliseconds, and the nonce from the request.
func SignTime(key ed25519.PrivateKey, nonce []byte, timeMS int64) []byte {
	return Sign(key, domainTime, timeMessage(nonce, timeMS))
}

// VerifyTime reports whether signature is a valid result of SignTime.
func VerifyTime(key ed25519.PublicKey, nonce []byte, timeMS int64, signature []byte) bool {
	return Verify(key, domainTime, timeMessage(nonce, timeMS), signature)
}

func timeMessage(nonce []byte, timeMS int64) []byte {
	var w canon.Writer
	w.Bytes(nonce)
	w.Int(timeMS)
	return w.Buf
}
