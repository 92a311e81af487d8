// Package message is the reading of providers' parts in state machine versions 1 to 3: a frozen
// copy of that part of internal/message. Apply must give the same result for an old entry in every
// later build, so a new part type or a correction never belongs here.
package message
