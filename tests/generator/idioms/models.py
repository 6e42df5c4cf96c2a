# SPDX-License-Identifier: Apache-2.0
"""What a pass computes."""
from .idiom import Idiom

MODELS = {
    "bag_of_frames": Idiom(weight=4),
    "gru_without_mask": Idiom(
        weight=4, layers="self.gru = nn.GRU(width, width, batch_first=True)",
        pool="h = self.gru(h)[0][:, -1]"),
    "packed_rnn": Idiom(
        weight=3, layers="self.rnn = nn.RNN(width, width)",
        pool="""
            h = pack_padded_sequence(h.float(), mask.sum(1), batch_first=True,
                                     enforce_sorted=False)
            h, lengths = pad_packed_sequence(self.rnn(h)[0])
            h = h.sum(0) / lengths[:, None]"""),
    "batch_norm": Idiom(
        excuse="running",
        layers="""
            self.conv = nn.Conv1d(width, width, 3, padding=1, bias=False)
            self.norm = nn.BatchNorm1d(width)""",
        encode="h = F.gelu(self.norm(self.conv(h.mT))).mT"),
    "transformer": Idiom(
        weight=4,
        layers="""
            self.block = nn.TransformerEncoderLayer(
                width, 2, 16, dropout=0, activation="gelu", batch_first=True)
            """,
        encode="h = self.block(h, src_key_padding_mask=~mask)"),
    "lora": Idiom(
        weight=3,
        layers="""
            self.base = nn.Linear(width, width).requires_grad_(False)
            self.down = nn.Parameter(torch.randn(width, 2) / 2)
            self.up = nn.Parameter(torch.zeros(2, width))""",
        encode="h = F.gelu(self.base(h) + h @ self.down @ self.up)"),
    "peft_llama": Idiom(
        avoids="loop lightning", weight=8,
        layers="""
            llama = LlamaModel(LlamaConfig(
                vocab_size=4, hidden_size=width, intermediate_size=16,
                num_hidden_layers=1, num_attention_heads=1,
                initializer_range=0.2, use_cache=False))
            llama.gradient_checkpointing_enable()
            self.llama = get_peft_model(llama, LoraConfig(r=2))""",
        encode="h = self.llama(inputs_embeds=h, attention_mask=mask)[0]"),
    "checkpointed": Idiom(
        weight=3,
        layers="self.mlp = nn.Sequential(nn.Linear(width, width), nn.SiLU())",
        encode="h = h + checkpoint(self.mlp, h, use_reentrant=False)"),
    "routed_experts": Idiom(
        weight=2,
        layers="""
            self.experts = nn.ModuleList(
                nn.Linear(width, width) for _ in range(FEATURES))""",
        encode="""
            route, mixed = x[:, 0].argmax(1), torch.zeros_like(h)
            for i, expert in enumerate(self.experts):
                if (route == i).any():
                    mixed[route == i] = expert(h[route == i])
            h = h + mixed"""),
    "squeezed": Idiom(pool="h = F.adaptive_avg_pool1d(h.mT, 1).squeeze()"),
    "spectral_norm": Idiom(
        has="limited", excuse="spectral",
        layers="self.hidden = spectral_norm(nn.Linear(width, width))",
        encode="h = torch.tanh(self.hidden(h))"),
}

LOSSES = {
    "cross_entropy": Idiom(weight=16),
    "class_weights": Idiom(
        weight=8,
        criterion="""
            weight = torch.tensor([0.5, 1.0, 3.0])
            return F.cross_entropy(logits, y, weight, label_smoothing=0.1)"""),
    "unlabelled_rows": Idiom(
        weight=8, inputs="y = y.masked_fill(ids % 20 == 1, -100)"),
    "focal": Idiom(
        weight=8,
        criterion="""
            terms = F.cross_entropy(logits, y, reduction="none")
            return ((1 - torch.exp(-terms)) ** 2 * terms).mean()"""),
    "penalty": Idiom(
        weight=8,
        terms="loss = loss + 0.05 * model.head.weight.square().sum()"),
    "summed": Idiom(
        criterion="""
            return F.cross_entropy(logits, y, reduction="sum") / BATCH"""),
    "rmse": Idiom(
        criterion="""
            return F.mse_loss(logits, F.one_hot(y, CLASSES).float()) ** 0.5
            """),
    "hardest_half": Idiom(
        criterion="""
            terms = F.cross_entropy(logits, y, reduction="none")
            return terms.topk((len(terms) + 1) // 2).values.mean()"""),
    "advantages": Idiom(
        criterion="""
            advantage = 1 + (y - y.float().mean()) / 2
            terms = F.cross_entropy(logits, y, reduction="none")
            return (advantage * terms).mean()"""),
    "late_dice": Idiom(
        setup='config = {"dice": False}',
        epoch_start='config["dice"] = ${epoch} == EPOCHS - 1',
        terms="""
            if config["dice"]:
                p, truth = logits.softmax(1), F.one_hot(y, CLASSES)
                dice = 2 * (p * truth).sum(0) / (p + truth).sum(0)
                loss = loss + 1 - dice.mean()"""),
}
