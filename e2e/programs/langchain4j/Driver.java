// Drives an AI service of LangChain4j, whose memory resends the newest messages. doc.go describes the commands.

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.langchain4j.agent.tool.P;
import dev.langchain4j.agent.tool.Tool;
import dev.langchain4j.memory.chat.MessageWindowChatMemory;
import dev.langchain4j.model.openai.*;
import dev.langchain4j.service.AiServices;
import dev.langchain4j.service.TokenStream;

public interface Clerk {
    String ask(String question);

    TokenStream stream(String question);
}

public static class Stock {
    @Tool("Looks up an article.")
    public String lookup(@P(name = "sku", description = "Its number") String sku) {
        return sku.replace("sku", "result");
    }
}

String collect(TokenStream stream) {
    var reply = new CompletableFuture<String>();
    stream.onPartialResponse(_ -> {})
        .onCompleteResponse(response -> reply.complete(response.aiMessage().text()))
        .onError(reply::completeExceptionally)
        .start();
    return reply.join();
}

void main() throws IOException {
    // RECIPE
    // STREAMING RECIPE
    var clerk = AiServices.builder(Clerk.class)
        .chatModel(model)
        .streamingChatModel(streamingModel)
        .systemMessage("Answer briefly.")
        .tools(new Stock())
        .chatMemory(MessageWindowChatMemory.withMaxMessages(10))
        .build();
    for (var line = IO.readln(); line != null; line = IO.readln()) {
        var words = line.split(" ");
        var reply = words[0].equals("stream") ? collect(clerk.stream(words[1])) : clerk.ask(words[1]);
        IO.println(new ObjectMapper().writeValueAsString(reply));
    }
}
