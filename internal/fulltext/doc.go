// Package fulltext finds and ranks messages by their words, without an index. A search scans the
// messages of its scope, so appends pay nothing for it and a purge has no index to erase.
//
//	chars.go     classifies and folds characters
//	words.go     splits text into words, and stems them as English
//	language.go  the stemmers of other languages
//	query.go     parses a query
//	prose.go     makes a query of a user's message
//	previous.go  adds the exchange before that message to the query
//	match.go     finds the terms of a query in a text
//	digest.go    a text that is split into words already; digest_match.go finds the terms in it
//	text.go      the searchable text of a stored message
//	plain.go     its fast path, for a message that is only text
//	scan.go      collects statistics and candidates, context by context
//	rank.go      BM25 over the results of all nodes
//	recall.go    the ranking of recall: BM25, the previous exchange and recency
//	excerpt.go   the part of a text around its best match
//	quote.go     the quotation that recall adds to a window
//
// The package is pure: it reads no clock, disk or network.
package fulltext
