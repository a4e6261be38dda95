package seal

import (
	"crypto/ed25519"

	"choir.example/internal/encoding/canon"
)

// signedMessage returns the bytes to sign: the length of the domain string, the domain string, and
// msg. The domain names the signature's purpose, so a signature for one purpose is never valid for
// another.
func signedMessage(domain string, msg []byte) []byte {
	var w canon.Writer
	w.String(domain)
	w.Fixed(msg)
	return w.Buf
}

// Sign signs msg with domain separation: the signature is valid only for the same domain string.
func Sign(key ed25519.PrivateKey, domain string, msg []byte) []byte {
	return ed25519.Sign(key, signedMessage(domain, msg))
}

// Verify reports whether sig is a valid signature made by Sign for the domain and msg.
func Verify(key ed25519.PublicKey, domain string, msg, sig []byte) bool {
	return len(key) == ed25519.PublicKeySize && ed25519.Verify(key, signedMessage(domain, msg), sig)
}

const domainEnrol = "choir/enrol/v1"

func enrolmentMessage(token, name string, key []byte) []byte {
	var w canon.Writer
	w.String(token)
	w.String(name)
	w.Bytes(key)
	return w.Buf
}

// ProveEnrolment signs an enrolment request, to prove possession of the key that is to be
// certified.
func ProveEnrolment(key ed25519.PrivateKey, token, name string) []byte {
	return Sign(key, domainEnrol, enrolmentMessage(token, name, key.Public().(ed25519.PublicKey)))
}

// VerifyEnrolment reports whether proof is a valid result of ProveEnrolment.
func VerifyEnrolment(key ed25519.PublicKey, token, name string, proof []byte) bool {
	return Verify(key, domainEnrol, enrolmentMessage(token, name, key), proof)
}

const domainRenew = "choir/renew/v1"

func renewalMessage(cluster, name string, timeMS int64) []byte {
	var w canon.Writer
	w.String(cluster)
	w.String(name)
	w.Int(timeMS)
	return w.Buf
}

// ProveRenewal signs a node's request for a new certificate with the node's enrolled key. timeMS is
// the node's current time in Unix milliseconds.
func ProveRenewal(key ed25519.PrivateKey, cluster, name string, timeMS int64) []byte {
	return Sign(key, domainRenew, renewalMessage(cluster, name, timeMS))
}

// VerifyRenewal reports whether proof is a valid result of ProveRenewal.
func VerifyRenewal(key ed25519.PublicKey, cluster, name string, timeMS int64, proof []byte) bool {
	return Verify(key, domainRenew, renewalMessage(cluster, name, timeMS), proof)
}

const domainMembership = "choir/membership/v1"

// ProveMembership signs a request to check whether the holder of the given leaf certificate is
// still a member of the federation. The key argument is that certificate's private key.
func ProveMembership(key ed25519.PrivateKey, leaf []byte) []byte {
	return Sign(key, domainMembership, leaf)
}

// VerifyMembership reports whether proof is a valid result of ProveMembership.
func VerifyMembership(key ed25519.PublicKey, leaf, proof []byte) bool {
	return Verify(key, domainMembership, leaf, proof)
}

const domainJoin = "choir/join/v1"

func joinMessage(token, name, address string, key, issuer []byte) []byte {
	var w canon.Writer
	w.String(token)
	w.String(name)
	w.String(address)
	w.Bytes(key)
	w.Bytes(issuer)
	return w.Buf
}

// ProveJoin signs a new coordinator's request to join the federation. key is the private key that
// identifies the coordinator. issuer is the public half of a second key, with which the coordinator
// will sign node certificates.
func ProveJoin(
	key ed25519.PrivateKey, token, name, address string, issuer ed25519.PublicKey,
) []byte {
	return Sign(key, domainJoin,
		joinMessage(token, name, address, key.Public().(ed25519.PublicKey), issuer))
}

// VerifyJoin reports whether proof is a valid result of ProveJoin.
func VerifyJoin(key ed25519.PublicKey, token, name, address string, issuer, proof []byte) bool {
	return Verify(key, domainJoin, joinMessage(token, name, address, key, issuer), proof)
}
