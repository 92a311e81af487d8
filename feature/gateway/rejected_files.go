package gateway

import (
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/store/turn"
)

// missingFiles counts the files of the window that the model does not get, for any reason.
func (t *pendingTurn) missingFiles() int { return t.UnfitFiles + t.filesLeftOut }

// describe returns a file in the form of package ladder.
func (f file) describe(age ladder.Age) ladder.File {
	return ladder.File{ID: ladder.ID(f.hash()), Age: age, Part: f.part, Path: f.path}
}

// describeFiles returns the files of a call.
func (t *pendingTurn) describeFiles(messages [][]byte) (files []ladder.File) {
	older, newest := t.splitFiles(messages)
	for _, f := range older {
		if t.question.isEarlier(f) {
			files = append(files, f.describe(ladder.Unanswered))
		} else {
			files = append(files, f.describe(ladder.Old))
		}
	}
	for _, f := range newest {
		files = append(files, f.describe(ladder.New))
	}
	return files
}

// withoutRejectedFiles returns the fields of a call with notes for the files of the turn's rung, and sets
// t.filesLeftOut and t.neededFiles. list is the name of the field with the conversation.
func (t *pendingTurn) withoutRejectedFiles(fields jsonscan.Fields, list string) jsonscan.Fields {
	t.filesLeftOut, t.neededFiles = 0, nil
	if len(t.rung.Files) == 0 || t.want.Fit == turn.CutNothing {
		return fields
	}
	messages := jsonscan.List(fields.Get(list))
	files := t.describeFiles(messages)
	var rejected []file
	for _, f := range files {
		if t.rung.LeavesOut(f) {
			rejected = append(rejected, file{f.Part, f.Path})
		}
	}
	if len(rejected) == 0 {
		return fields
	}
	t.want.FreeCopies()
	t.filesLeftOut, t.neededFiles = len(rejected), t.rung.Needed(files)
	replaceFiles(messages, rejected, list == "input")
	return fields.With(list, jsonscan.AppendList(nil, messages))
}

// dropFailedFiles follows an overflow, which a long PDF may have caused for its own question already. It reports
// whether the request changes. Otherwise the cut would take all history before it takes that file. Other files
// stay, such as a tool's screenshot or the photo of a question that has met an outage.
func (x *exchange) dropFailedFiles() bool {
	t := x.turn
	var failed []ladder.File
	for _, f := range t.question.tooLargeFiles() {
		if t.question.isEarlier(f) {
			failed = append(failed, f.describe(ladder.Unanswered))
		}
	}
	failed = slices.DeleteFunc(failed, t.rung.LeavesOut)
	t.descent.LeaveOut(failed)
	t.rung = t.descent.Rung
	return len(failed) > 0 && t.restart(x.request.Context()) == nil
}
