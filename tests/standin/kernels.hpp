/* SPDX-License-Identifier: Apache-2.0 */
/* Every operator that computes: the kernel of the CPU runs at once on the
 * device's bytes, and the stream gets the time that the device would take. */
#pragma once

#include "random.hpp"
#include "stream.hpp"
#include "tensors.hpp"

#include <ATen/core/dispatch/Dispatcher.h>

#include <unordered_map>
#include <vector>

namespace standin
{
/* Replaces the tensors in a value, which may be a list, by `change(tensor)`. */
template <typename Change>
void
change_tensors(c10::IValue &value, Change change)
{
    if (value.isTensor() && value.toTensor().defined()) {
        value = change(value.toTensor());
    } else if (value.isList()) {
        c10::impl::GenericList list = value.toList().copy();
        for (size_t i = 0; i < list.size(); i++) {
            c10::IValue element = list.get(i);
            change_tensors(element, change);
            list.set(i, element);
        }
        value = list;
    }
}

/* Tells whether the lists among the arguments have tensors of two devices. */
inline bool
mixes_devices(std::span<c10::IValue> arguments)
{
    optional<c10::Device> last;
    for (const c10::IValue &argument : arguments) {
        if (!argument.isTensorList())
            continue;
        for (const c10::IValue &element : argument.toListRef()) {
            c10::Device device = element.toTensor().device();
            if (std::exchange(last, device).value_or(device) != device)
                return true;
        }
    }
    return false;
}

/* One call of an operator. */
class Call
{
  public:
    Call(const c10::OperatorHandle &op, c10::Stack &stack)
        : op(op), name(op.schema().name()), stack(stack)
    {
    }

    /* Replaces the arguments on the stack by the results. */
    void run()
    {
        const auto &parameters = op.schema().arguments();
        std::span arguments = std::span(stack).last(parameters.size());
        /* The CPU's kernel calls the operator for each tensor by itself, and
         * CUDA's falls back to that. */
        if (name.starts_with("aten::_foreach_") && mixes_devices(arguments))
            return op.redispatchBoxed(CPU_KEYS, &stack);
        launch();
        for (size_t i = 0; i < parameters.size(); i++)
            lower(arguments[i], parameters[i]);
        c10::OptionalDeviceGuard guard(device);
        TORCH_CHECK(!generator ||
                        generator == device_generators[current_device],
                    "Expected a 'cuda' device type for generator but found "
                    "'cpu', or the generator of another device");
        work = current_stream().queue(current_engines().kernels,
                                      count_operations(arguments) /
                                          current_card().flops);
        for (const Alias &alias : aliases)
            use(work, alias.device, alias.is_written);
        if (needs_values_on_host())
            current_stream().mark().wait();
        optional<DrawsOfDevice> draws;
        if (op.hasTag(at::Tag::nondeterministic_seeded))
            draws.emplace();
        op.redispatchBoxed(CPU_KEYS, &stack);
        adopt_shapes();
        for (auto &result : std::span(stack).last(op.schema().returns().size()))
            change_tensors(result, [&](const Tensor &t) { return lift(t); });
    }

  private:
    struct Alias {
        Tensor device, host; /* have the same bytes */
        bool is_written;
    };

    /* Makes an argument one for the CPU. Throws if it is on the wrong device.
     */
    void lower(c10::IValue &argument, const c10::Argument &parameter)
    {
        if (argument.isDevice()) {
            device = argument.toDevice();
            argument = c10::Device(c10::kCPU);
        }
        if (argument.isGenerator()) {
            generator = argument.toGenerator().unsafeGetGeneratorImpl();
            argument = c10::IValue();
        }
        /* These are the indices of `tensor[...]`. */
        bool is_index = parameter.name() == "indices" && argument.isList();
        bool is_written =
            parameter.alias_info() && parameter.alias_info()->isWrite();
        change_tensors(argument, [&](const Tensor &tensor) {
            if (tensor.is_cuda() && !device)
                device = tensor.device();
            bool may_be_on_host =
                is_index || (tensor.dim() == 0 && !is_written);
            TORCH_CHECK(tensor.is_cuda() ? tensor.device() == *device
                                         : may_be_on_host,
                        "Expected all tensors to be on the same device, but ",
                        name, " has one on ", tensor.device());
            has_mask |= is_index && tensor.is_cuda() &&
                        tensor.scalar_type() == c10::kBool;
            return tensor.is_cuda() ? alias_of(tensor, is_written) : tensor;
        });
    }

    Tensor alias_of(const Tensor &tensor, bool is_written)
    {
        auto [found, is_new] =
            numbers.try_emplace(tensor.unsafeGetTensorImpl(), aliases.size());
        if (is_new)
            aliases.push_back({tensor, on_host(tensor), false});
        aliases[found->second].is_written |= is_written;
        return aliases[found->second].host;
    }

    /* Only products of matrices take time. */
    double count_operations(std::span<c10::IValue> arguments) const
    {
        if (name == "aten::addmm")
            arguments = arguments.subspan(1);
        else if (name != "aten::mm" && name != "aten::bmm")
            return 0;
        return 2.0 * arguments[0].toTensor().numel() *
               arguments[1].toTensor().size(-1);
    }

    /* Tells whether the result is a number for the host, or has a shape that
     * depends on values of the device. */
    bool needs_values_on_host() const
    {
        if (name == "aten::index")
            return has_mask;
        return op.hasTag(at::Tag::data_dependent_output) ||
               op.hasTag(at::Tag::dynamic_output_shape);
    }

    /* Follows the kernel where it has resized an argument, such as `out`. */
    void adopt_shapes() const
    {
        for (const auto &[tensor, host, is_written] : aliases) {
            if (tensor.sizes() == host.sizes() &&
                tensor.strides() == host.strides())
                continue;
            Tensor values = host.clone();
            set_shape(tensor, host.sizes(), host.strides());
            on_host(tensor).copy_(values);
            use(work, tensor, true);
        }
    }

    /* Returns a result of the CPU's kernel as a tensor of the device. */
    Tensor lift(const Tensor &result) const
    {
        for (const Alias &alias : aliases)
            if (alias.host.is_same(result))
                return alias.device;
        Tensor tensor = empty_strided(result.sizes(), result.strides(),
                                      result.scalar_type(), {}, device, {});
        if (result.numel() > 0)
            std::memcpy(reveal(tensor.data_ptr()), result.data_ptr(),
                        tensor.storage().nbytes());
        use(work, tensor, true);
        return tensor;
    }

    const c10::OperatorHandle &op;
    const std::string &name;
    c10::Stack &stack;
    optional<c10::Device> device; /* of the arguments, and so of the results */
    std::vector<Alias> aliases;   /* for the arguments on the device */
    std::unordered_map<const void *, size_t> numbers; /* of these, by tensor */
    const c10::GeneratorImpl *generator = nullptr;    /* among the arguments */
    Work work;
    bool has_mask = false; /* an index is a mask on the device */
};

inline void
compute(const c10::OperatorHandle &op, c10::Stack *stack)
{
    Call(op, *stack).run();
}
} // namespace standin
