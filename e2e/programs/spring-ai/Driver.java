// Drives a ChatClient of Spring AI, whose memory resends the newest messages. doc.go describes the commands.

import org.springframework.ai.chat.client.ChatClient;
import org.springframework.ai.chat.client.advisor.MessageChatMemoryAdvisor;
import org.springframework.ai.chat.memory.ChatMemory;
import org.springframework.ai.chat.memory.MessageWindowChatMemory;
import org.springframework.ai.openai.*;
import org.springframework.ai.tool.function.FunctionToolCallback;
import tools.jackson.databind.json.JsonMapper;

public record Article(String sku) {}

void main() {
    // RECIPE
    var lookup = FunctionToolCallback.builder("lookup", (Article article) -> article.sku().replace("sku", "result"))
        .description("Looks up an article.")
        .inputType(Article.class)
        .build();
    var memory = MessageWindowChatMemory.builder().maxMessages(7).build();
    var client = ChatClient.builder(model)
        .defaultSystem("Answer briefly.")
        .defaultTools(lookup)
        .defaultAdvisors(MessageChatMemoryAdvisor.builder(memory).build())
        .build();
    for (var line = IO.readln(); line != null; line = IO.readln()) {
        var words = line.split(" ");
        var request = client.prompt(words[1]).advisors(advisor -> advisor.param(ChatMemory.CONVERSATION_ID, "chat-1"));
        var reply = words[0].equals("stream")
            ? request.stream().content().collect(Collectors.joining()).block()
            : request.call().content();
        IO.println(JsonMapper.shared().writeValueAsString(reply));
    }
}
