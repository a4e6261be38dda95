// Package reasons identifies choir's own messages by code, so that no behaviour depends on their
// wording.
package reasons

// Code identifies a reason. Codes are stored and sent, so a released one never changes.
type Code string
