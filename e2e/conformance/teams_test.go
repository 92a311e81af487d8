package conformance

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// teamsChecks has the assertions that follow each block of code in docs/teams.md.
var teamsChecks = []string{
	`const idsOf = async (client, options) => {
		const ids = []
		for await (const { id } of client.contexts({ status: 'all', ...options })) ids.push(id)
		return ids.sort()
	}
	assert.deepEqual([await idsOf(ann), await idsOf(sales)], [['chat-1'], ['chat-2']])
	assert.deepEqual((await sales.search('raise')).hits, [])
	const recall = { recallTokens: 500, recallQuery: 'raise', recallScope: 'org' }
	assert.doesNotMatch(JSON.stringify(await plan.window(recall)), /ask for a raise/)
	assert.match(JSON.stringify(await store.forOwner({ org: 'acme' }).conversation('chat-2').window(recall)), /ask for a raise/)`,

	`assert.deepEqual(messages.map(({ content }) => content), ['How do I ask for a raise?'])
	await assert.rejects(ann.createToken({ contexts: [] }), { code: 'invalid_token' })
	await assert.rejects(ann.createToken({ context: own.id }), TypeError)
	await (await own.fork('branch')).delete()
	await own.fork('private')
	for (const id of ['private', 'chat-2']) await assert.rejects(visitor.conversation(id).page(), { code: 'context_not_found' })`,

	`await assert.rejects(visitor.conversation('chat-1').page(), { code: 'context_not_found' })`,

	`assert.deepEqual([await idsOf(guest), await idsOf(ann)], [[], ['branch', 'chat-1', 'chat-3', 'private']])
	await plan.updateMetadata(share)
	const teamLink = await sales.createToken({ contexts: [plan.id], metadata: share })
	const linked = createClient({ baseUrl: process.env.FASTPACA_ADDR, apiKey: teamLink.token }).conversation(plan.id)
	await linked.page()`,

	`await assert.rejects(linked.page(), { code: 'context_not_found' })`,

	`assert.deepEqual(exported.map(({ id, messages }) => id + ' ' + messages.length).sort(), ['branch 1', 'chat-1 1', 'chat-3 0', 'private 1'])
	await plan.putMessage('q1', { role: 'user', content: 'Plan the launch again.', metadata: { author: 'ann' } })
	await plan.append({ role: 'user', content: 'By Friday.', metadata: { author: 'bob' } })
	await (await plan.fork('old-plan')).delete()`,

	`assert.deepEqual([receipt.count, await idsOf(store)], [4, ['chat-2', 'old-plan']])`,

	`for (const id of ['chat-2', 'old-plan']) {
		const left = JSON.stringify(await sales.conversation(id).page({ view: 'log' }))
		assert.doesNotMatch(left, /launch/)
		assert.match(left, /By Friday/)
	}`,
}

// TestTeamsPage runs the code of the guide to teams as printed, as one program.
func TestTeamsPage(t *testing.T) {
	const key = "a-key-of-at-least-thirty-two-bytes"
	dir, server := installClient(t), script.NewServer(t)
	t.Parallel()
	require.NoError(t, server.Start(map[string]string{"FASTPACA_API_KEY": key, "FASTPACA_TOKEN_SECRET": strings.ToUpper(key)}))
	page, err := os.ReadFile("../../docs/teams.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```js\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, len(teamsChecks))
	program := "import assert from 'node:assert/strict'\n"
	for i, block := range blocks {
		program += block[1] + teamsChecks[i] + "\n"
	}
	file := filepath.Join(dir, "teams.mjs")
	require.NoError(t, os.WriteFile(file, []byte(program), 0o644))
	node(t, dir, []string{"FASTPACA_ADDR=" + server.URL, "FASTPACA_API_KEY=" + key}, file)
}
