// Has LangGraph's own tests for checkpoint savers run against the server at FASTPACA_URL.
import { deltaChannelHistoryTests, validate } from '@langchain/langgraph-checkpoint-validation';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';

let savers = 0;
const initializer = {
  checkpointerName: 'FastpacaSaver',
  createCheckpointer: () =>
    new FastpacaSaver({
      url: process.env.FASTPACA_URL!,
      apiKey: process.env.FASTPACA_API_KEY,
      prefix: `saver ${savers++}: `,
    }),
};

validate(initializer);
deltaChannelHistoryTests(initializer);
